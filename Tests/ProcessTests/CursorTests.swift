import TestSupport
import Testing

extension RealProcesses {
  /// Consumers that store their position, and clients in Swift and Python while servers fail. Short runs of scripts whose
  /// options make them longer.
  @Suite struct CursorTests {
    @Test func `consumers with cursors skip nothing, and retention waits for them`() async throws {
      let report = try await PythonScript("ProcessTests/cursors.py").run(["--kills", "5"])
      let faults = report.faults(expecting: [
        "killed_consumers_skip_nothing_and_repeat_little",
        "of_two_consumers_with_one_cursor_one_ends",
        "retention_waits_for_the_slowest_cursor_up_to_a_limit",
        "cursors_pass_records_that_are_filtered_out_or_deleted",
        "consumers_leave_a_server_that_is_cut_off",
        "consumers_leave_a_server_whose_disk_hangs",
      ])
      #expect(faults == [])
    }

    @Test(arguments: ["swift", "python"])
    func `clients go on when servers fail`(language: String) async throws {
      let report = try await PythonScript("ProcessTests/client_failovers.py").run([
        "--kills", "2", "--freezes", "1", "--language", language,
      ])
      #expect(
        report.faults(expecting: ["every_record_is_read_once_and_no_client_sees_an_error"]) == [])
    }

    @Test func `the Python client reports wrong use, and never hangs`() async throws {
      let report = try await PythonScript("ProcessTests/python_client.py").run()
      let faults = report.faults(expecting: [
        "records_are_written_and_read_in_order", "a_failed_record_stops_its_producer_with_an_error",
        "nothing_hangs_after_a_client_is_closed", "wrong_settings_are_reported_at_once",
        "an_interrupted_consumer_ends_with_keyboard_interrupt",
        "a_context_of_the_command_line_is_used", "the_asynchronous_client_does_the_same",
        "a_token_of_a_context_is_not_sent_to_servers_of_another_ca",
        "a_producer_checks_and_copies_each_record_at_once",
        "closing_a_client_sends_and_commits_what_is_left",
        "a_busy_consumer_commits_once_in_each_interval",
        "a_consumer_that_waits_learns_that_it_has_lost_its_cursor",
        "a_single_record_is_written_although_the_leader_is_frozen",
        "a_read_at_a_time_begins_with_the_record_of_that_time",
        "a_program_that_ends_without_close_sends_what_is_collected",
        "a_server_of_another_cluster_at_a_known_address_is_not_used",
      ])
      #expect(faults == [])
    }

    @Test func `clients that wait take little memory`() async throws {
      let report = try await PythonScript("ProcessTests/measure_waiting.py").run([
        "--connections", "20", "--seconds", "1", "--most-cpu", "10",
      ])
      #expect(report.faults(expecting: ["waiting_clients_are_cheap"]) == [])
    }
  }
}
