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
          "a_stop_does_not_repeat_an_export_that_is_on_its_way",
          "a_flood_of_traces_and_a_collector_that_hangs_cost_only_spans",
          "calls_that_are_begun_slowly_and_completed_at_once_are_limited_too",
          "wrong_settings_are_named",
        ]) == [])
    }

    @Test func `the bench of the client counts and checks every record`() async throws {
      let report = try await PythonScript("ProcessTests/client_bench.py").run()
      #expect(
        report.faults(expecting: [
          "produce_writes_what_it_says_and_consume_reads_it",
          "consume_finds_records_that_are_wrong",
          "an_open_loop_charges_a_stall_to_every_request_that_it_delays",
          "an_outage_shows_in_the_result",
          "a_terminal_shows_a_live_line_and_ctrl_c_prints_the_result",
          "mistakes_are_refused_before_anything_is_written",
          "failover_kills_the_leader_and_never_the_majority",
        ]) == [])
    }
  }
}
