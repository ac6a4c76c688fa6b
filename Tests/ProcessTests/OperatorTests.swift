import TestSupport
import Testing

extension RealProcesses {
  /// Restores, previews, recoveries and reports: what an operator is told is true.
  @Suite struct OperatorTests {
    @Test func `a backup is restored onto a volume, as one cluster, also after a lost checkpoint`()
      async throws
    {
      let report = try await PythonScript("ProcessTests/restoring.py").run()
      let faults = report.faults(expecting: [
        "a_new_volume_counts_as_an_empty_folder",
        "a_client_refuses_addresses_of_several_restored_clusters",
        "backups_work_without_the_oldest_checkpoint",
      ])
      #expect(faults == [])
    }

    @Test func `a preview names the records that retention deletes`() async throws {
      let report = try await PythonScript("ProcessTests/previews.py").run()
      let faults = report.faults(expecting: [
        "age_is_the_time_since_the_append",
        "sizes_counts_and_cursors_count_as_in_retention",
      ])
      #expect(faults == [])
    }

    @Test func `no log has a hole after an operator gave up a truncation`() async throws {
      let report = try await PythonScript("ProcessTests/lost_deletions.py").run()
      let faults = report.faults(expecting: [
        "deletions_are_repeated_after_accept_loss_and_accept_damage"
      ])
      #expect(faults == [])
    }

    @Test func `reports about the cluster hold for all logs and servers`() async throws {
      let report = try await PythonScript("ProcessTests/cluster_reports.py").run()
      let faults = report.faults(expecting: [
        "status_and_verify_sum_up_all_logs",
        "verify_fails_while_a_server_that_lacks_records_catches_up",
        "no_server_refuses_a_feature_after_the_upgrade",
      ])
      #expect(faults == [])
    }
  }
}
