import TestSupport
import Testing

extension RealProcesses {
  @Suite struct StopTests {
    @Test func `a server that is stopped ends every call and leaves consistent files`() async throws
    {
      let report = try await PythonScript("ProcessTests/stopping.py").run()
      #expect(report.faults(expecting: Self.checks) == [])
    }

    /// DISTLOG_BIG_LOG_MIB is the size of the log; 1024 is a full run.
    @Test func `a start reads at most the last segment`() async throws {
      let report = try await PythonScript("ProcessTests/restart_reads.py").run(timeoutSeconds: 900)
      #expect(report.faults(expecting: ["a_start_reads_at_most_the_last_segment"]) == [])
      print(report.output)
    }

    private static let checks = [
      "sigterm_under_load_ends_every_call_with_a_status_and_exits_0",
      "sigterm_under_load_loses_no_acknowledged_record",
      "after_sigterm_each_index_ends_at_its_last_entry",
      "data_files_are_accessible_only_to_their_owner",
      "an_idle_server_stops_at_once",
      "a_long_poll_does_not_delay_a_stop", "a_second_sigterm_stops_the_server_at_once",
      "a_drain_ends_after_its_timeout",
      "a_sigterm_during_the_start_is_not_lost",
      "a_restart_after_a_kill_removes_only_the_torn_write",
      "a_damaged_record_returns_data_loss_and_the_others_are_served",
    ]
  }
}
