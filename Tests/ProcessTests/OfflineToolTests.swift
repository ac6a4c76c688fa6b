import TestSupport
import Testing

extension RealProcesses {
  @Suite struct OfflineToolTests {
    @Test func `verify, dump, backup, restore and check-disk work as documented`() async throws {
      let report = try await PythonScript("ProcessTests/offline_tools.py").run()
      #expect(
        report.faults(expecting: [
          "verify_accepts_an_undamaged_folder",
          "verify_reports_the_place_of_the_damage_and_repairs_it",
          "a_repair_is_refused_if_a_server_has_started_meanwhile",
          "each_repair_saves_the_bytes_that_it_removes",
          "verify_reports_unexpected_files_and_never_hangs",
          "dump_reads_a_folder_in_use_and_reports_skipped_records",
          "a_backup_of_a_running_server_restores_the_same_records",
          "root_writes_as_the_owner_of_a_data_folder",
          "check_disk_measures_writes_and_leaves_no_files",
        ]) == [])
    }
  }
}
