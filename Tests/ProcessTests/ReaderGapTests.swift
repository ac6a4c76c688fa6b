import TestSupport
import Testing

extension RealProcesses {
  @Suite struct ReaderGapTests {
    @Test func `no reader skips records or mixes logs without being told`() async throws {
      let report = try await PythonScript("ProcessTests/reader_gaps.py").run()
      let faults = report.faults(expecting: [
        "a_reader_of_an_empty_log_gets_its_start_at_once",
        "a_follower_that_is_cut_off_does_not_serve_a_deleted_log",
        "a_right_that_is_gone_for_a_moment_is_reported",
        "a_loss_is_reported_after_the_name_of_its_log_is_forgotten",
        "a_deleted_log_is_reported_also_when_its_entries_are_gone",
        "exactly_the_logs_that_lose_unread_records_are_reported",
        "an_http_offset_of_a_deleted_log_is_not_used_in_a_new_one",
        "a_follower_answers_a_write_with_an_offset_of_the_new_log",
        "consume_does_not_go_on_after_records_that_a_restore_gave_up",
      ])
      #expect(faults == [])
    }

    @Test func `the client's exit code is true of the log`() async throws {
      let report = try await PythonScript("ProcessTests/client_verdicts.py").run()
      let faults = report.faults(expecting: [
        "a_closed_output_changes_no_result", "produce_goes_on_in_a_log_that_is_created_again",
        "a_message_may_take_longer_than_the_timeout",
      ])
      #expect(faults == [])
    }
  }
}
