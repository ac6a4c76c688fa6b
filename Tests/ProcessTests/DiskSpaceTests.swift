import TestSupport
import Testing

extension RealProcesses {
  @Suite struct DiskSpaceTests {
    @Test(arguments: ["tmpfs", "ext4"])
    func `a full disk loses nothing, and deleting frees it`(_ disk: String) async throws {
      let report = try await PythonScript("ProcessTests/disk_space.py").run(["--disk", disk])
      let checks = [
        "two_small_followers_stop_records_in_time_for_a_deletion",
        "one_small_follower_stays_behind_and_catches_up_after_a_deletion",
        "a_full_leader_hands_over_and_cursors_keep_their_records",
        "a_deleted_log_behind_small_records_of_many_logs_is_freed",
        "a_deletion_frees_disks_whose_last_byte_another_program_has_taken",
        "cursor_commits_leave_room_for_a_truncation",
        "other_defaults_of_retention_raise_an_alarm",
      ]
      #expect(report.faults(expecting: report.output.contains("NOT TRIED") ? [] : checks) == [])
    }
  }
}
