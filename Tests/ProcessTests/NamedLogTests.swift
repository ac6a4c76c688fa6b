import TestSupport
import Testing

extension RealProcesses {
  @Suite struct NamedLogTests {
    @Test func `named logs work as documented, also when servers fail`() async throws {
      let report = try await PythonScript("ProcessTests/named_logs.py").run(["--kills", "2"])
      let faults = report.faults(expecting: [
        "logs_are_created_changed_closed_and_deleted",
        "atomic_appends_are_written_whole_and_once",
        "several_logs_are_read_in_one_order_from_any_position",
        "rules_apply_to_each_log",
        "each_log_has_its_own_retention",
        "records_expire_although_the_server_keeps_restarting",
        "records_are_found_by_time",
        "a_backup_has_all_logs_and_the_tools_know_them",
        "damaged_records_are_repaired_and_a_new_server_gets_all_logs",
        "consumers_do_not_go_on_in_a_new_log_of_the_same_name",
        "a_burst_for_many_logs_is_written_in_short_turns",
        "nothing_is_seen_twice_or_by_half_while_leaders_are_killed",
      ])
      #expect(faults == [])
    }
  }

  @Suite struct PackedLogTests {
    @Test func `nobody takes an old state for the current one`() async throws {
      let report = try await PythonScript("ProcessTests/old_states.py").run(timeoutSeconds: 320)
      let faults = report.faults(expecting: [
        "backups_and_cursors_pass_over_a_server_that_is_cut_off",
        "a_restored_log_has_its_settings_and_cursors",
        "a_local_backup_saves_the_records_after_damage_in_deleted_ones",
        "a_position_from_before_a_recovery_is_refused",
        "a_server_that_has_just_joined_gives_no_final_refusal",
        "a_server_without_a_leader_does_not_deny_a_log_that_it_has_missed",
        "a_server_that_lags_does_not_take_a_position_for_one_in_an_older_log",
        "a_read_that_ends_while_it_waits_for_the_leader_frees_its_request",
      ])
      #expect(faults == [])
    }

    @Test func `a log that has lost its end gives no second leader and no hole`() async throws {
      let report = try await PythonScript("ProcessTests/repairs.py").run(timeoutSeconds: 320)
      let faults = report.faults(expecting: [
        "a_repair_does_not_make_the_first_server_the_only_member_again",
        "the_advice_in_place_of_a_repair_keeps_all_records",
        "the_first_advice_keeps_all_records_although_a_member_is_lost",
        "after_a_forced_repair_a_server_is_still_ahead_of_a_voter_that_lags",
        "after_a_forced_repair_a_learner_with_more_records_can_be_recovered",
        "a_repair_that_undoes_a_recovery_asks_for_another",
        "a_repair_says_that_it_cuts_named_logs",
        "a_server_that_has_joined_gets_its_name_back_after_a_recovery",
        "a_single_server_that_has_moved_or_refused_another_is_repaired_without_force",
        "a_repair_that_rebuilds_the_meta_file_of_a_shortened_log_leaves_no_hole",
        "a_repair_that_cuts_off_a_truncation_leaves_no_hole",
      ])
      #expect(faults == [])
    }

    @Test func `cluster verify tells missing records from a lag`() async throws {
      let report = try await PythonScript("ProcessTests/cluster_verify.py").run(timeoutSeconds: 420)
      let faults = report.faults(expecting: [
        "verify_fails_until_a_server_has_fetched_what_it_dropped",
        "verify_blames_no_server_for_changes_that_another_has_not_applied",
      ])
      #expect(faults == [])
    }

    @Test func `a quiet log does not keep the dead records of a busy one on disk`() async throws {
      let report = try await PythonScript("ProcessTests/packing.py").run(timeoutSeconds: 420)
      let faults = report.faults(expecting: [
        "space_is_given_back_while_readers_and_backups_go_on",
        "a_server_that_was_away_fetches_what_is_live_and_counts_as_down_until_then",
        "damaged_and_missing_packs_are_fetched_again",
        "damage_that_nobody_reads_is_found_and_repaired",
        "recover_refuses_a_server_that_lacks_records_until_another_has_sent_them",
        "recover_deletes_what_precedes_records_that_the_old_cluster_has_deleted",
        "a_server_that_returns_gets_its_snapshot_at_once",
        "a_follower_serves_no_record_whose_deletion_was_acknowledged",
        "a_consumer_of_many_small_packed_records_does_not_hold_up_others",
        "damage_without_a_copy_ends_when_its_records_are_deleted",
        "a_consumer_that_truncates_what_it_has_read_loses_nothing",
        "the_packs_and_the_backup_of_a_released_version_are_read",
      ])
      #expect(faults == [])
    }
  }
}
