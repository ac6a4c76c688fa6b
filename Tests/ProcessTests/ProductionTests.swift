import TestSupport
import Testing

extension RealProcesses {
  @Suite struct ProductionTests {
    @Test func `a collector receives the traces of writes and their consumers`() async throws {
      let report = try await PythonScript("ProcessTests/traces.py").run()
      #expect(
        report.faults(expecting: [
          "one_trace_shows_the_slow_disk_of_a_produce_and_its_consumer",
          "streams_and_http_continue_the_traces_of_records_and_headers",
          "only_what_is_sampled_and_allowed_is_traced",
          "reading_old_records_leaves_the_traces_of_writes_alone",
          "failures_stand_in_spans_and_slow_calls_name_their_trace",
          "spans_wait_for_a_collector_that_is_down_and_drops_are_counted",
          "a_flood_of_traces_and_a_collector_that_hangs_cost_only_spans",
          "calls_that_are_begun_slowly_and_completed_at_once_are_limited_too",
          "wrong_settings_are_named",
        ]) == [])
    }
  }
}
