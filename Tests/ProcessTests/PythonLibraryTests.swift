import TestSupport
import Testing

extension RealProcesses {
  /// The Python library against real servers.
  @Suite struct PythonLibraryTests {
    @Test func `what the Python client reports is true of the log`() async throws {
      let report = try await PythonScript("ProcessTests/python_outcomes.py").run()
      let faults = report.faults(expecting: [
        "a_dropped_consumer_is_collected_in_any_thread",
        "a_callback_may_send_and_is_told_that_it_cannot_wait",
        "after_a_fork_a_record_is_written_or_refused",
        "a_refused_record_fails_alone",
        "only_records_that_were_sent_are_in_doubt",
        "no_future_of_a_written_record_is_cancelled",
        "an_error_can_be_pickled",
        "distant_and_narrow_networks_carry_records",
        "settings_are_read_as_people_write_them",
      ])
      #expect(faults == [])
    }

    @Test func `the Python client keeps to its log, cluster and history`() async throws {
      let report = try await PythonScript("ProcessTests/python_histories.py").run()
      let faults = report.faults(expecting: [
        "a_deleted_log_is_not_read_at_a_follower_that_is_cut_off",
        "a_reader_of_an_empty_log_is_told_what_it_has_missed",
        "clients_that_outlive_a_restore_are_not_misled",
        "servers_of_several_clusters_are_refused",
      ])
      #expect(faults == [])
    }
  }
}
