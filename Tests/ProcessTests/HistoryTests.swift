import TestSupport
import Testing

extension RealProcesses {
  @Suite struct HistoryTests {
    @Test func `rule 49: what clients hold from an abandoned history is refused`() async throws {
      let report = try await PythonScript("ProcessTests/histories.py").run([])
      let faults = report.faults(expecting: [
        "a_backup_is_restored_again_and_again",
        "a_consumer_does_not_commit_what_a_restore_gave_up",
        "a_server_that_was_behind_is_recovered",
        "a_loss_is_accepted",
        "a_repair_cuts_the_log",
        "a_stream_does_not_call_resent_records_not_written",
      ])
      #expect(faults == [])
    }
  }
}
