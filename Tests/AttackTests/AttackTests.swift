import TestSupport
import Testing

/// Attacks a real distlogd over TLS. After each attack, the script makes a new call, and checks the
/// server's memory, CPU usage and file descriptors.
@Suite(.serialized) struct AttackTests {
  @Test func `a connection that opens and abandons streams in a loop is closed`() async throws {
    let faults = try await PythonScript("AttackTests/w1_resets.py").run().faults(expecting: [
      "rapid_reset",
      "made_you_reset_by_a_window_overflow",
      "made_you_reset_by_a_window_update_of_zero",
      "made_you_reset_by_headers_after_the_end",
      "made_you_reset_by_data_after_the_end",
      "made_you_reset_by_a_priority_of_six_bytes",
      "made_you_reset_by_a_dependency_on_itself",
      "other_clients_are_served_during_rapid_reset",
    ])
    #expect(faults == [])
  }

  @Test func `endless and oversized header blocks are rejected, and use little memory`()
    async throws
  {
    let faults = try await PythonScript("AttackTests/w2_headers.py").run().faults(expecting: [
      "continuation_flood_of_empty_frames",
      "continuation_flood_of_full_frames",
      "a_header_list_over_the_limit_is_refused",
      "a_header_field_over_the_limit_is_refused",
      "a_header_name_over_the_limit_is_refused",
      "too_many_tiny_header_fields_are_refused",
      "a_header_field_that_announces_gigabytes_ends_the_connection",
      "hpack_bomb",
      "constant_changes_of_the_hpack_table_use_little_memory",
      "thousands_of_hpack_table_size_updates_use_little_memory",
      "unfinished_header_blocks_use_little_memory",
    ])
    #expect(faults == [])
  }

  @Test func `floods of control frames end the connection, and output is limited`() async throws {
    let faults = try await PythonScript("AttackTests/w3_floods.py").run().faults(expecting: [
      "cve_2019_9511_data_dribble",
      "cve_2019_9512_ping_flood",
      "cve_2019_9513_resource_loop_of_priorities",
      "cve_2019_9514_reset_flood",
      "cve_2019_9515_settings_flood",
      "cve_2019_9516_empty_names",
      "cve_2019_9517_internal_buffering",
      "cve_2019_9518_empty_frames",
      "a_flood_of_empty_continuation_frames_ends_the_connection",
      "a_flood_of_headers_on_a_closed_stream_ends_the_connection",
      "a_flood_of_padded_empty_data_frames_ends_the_connection",
      "a_flood_of_window_updates_ends_the_connection",
      "unknown_frames_are_ignored",
      "a_flood_of_requests_that_are_reset_at_once_ends_the_connection",
      "a_client_that_reads_no_ping_responses_is_disconnected",
      "a_flood_of_tls_key_updates_ends_the_connection",
      "occasional_tls_key_updates_are_accepted",
    ])
    #expect(faults == [])
  }

  @Test func `each violation of HTTP 2 gets the error code that RFC 9113 requires`() async throws {
    let faults = try await PythonScript("AttackTests/w4_protocol.py").run().faults(expecting: [
      "every_violation_gets_the_error_code_of_its_rfc_section",
      "a_valid_call_is_recognized_as_successful",
    ])
    #expect(faults == [])
  }

  @Test func `messages with wrong framing are rejected, and valid ones may be split anywhere`()
    async throws
  {
    let faults = try await PythonScript("AttackTests/w5_framing.py").run().faults(expecting: [
      "every_message_flag_except_0_is_refused",
      "every_truncated_message_is_refused",
      "extra_bytes_after_a_unary_message_are_refused",
      "a_unary_request_with_a_second_message_has_no_effect",
      "messages_over_the_limit_are_refused_before_they_are_buffered",
      "a_message_may_be_split_into_frames_of_any_size",
    ])
    #expect(faults == [])
  }

  @Test func `each header of a call is validated`() async throws {
    let faults = try await PythonScript("AttackTests/w6_headers.py").run().faults(expecting: [
      "only_grpc_content_types_are_accepted",
      "http_methods_other_than_post_are_refused",
      "unknown_paths_return_unimplemented",
      "malformed_timeouts_are_refused_and_valid_ones_are_applied",
      "malformed_binary_metadata_is_refused",
      "the_te_header_is_optional",
      "unknown_encodings_are_refused_and_identity_is_accepted",
      "authorization_headers_are_refused",
      "error_messages_are_percent_encoded",
    ])
    #expect(faults == [])
  }

  @Test func `calls end at their deadline, and no record is both appended and reported as failed`()
    async throws
  {
    let faults = try await PythonScript("AttackTests/w7_deadlines.py").run().faults(expecting: [
      "a_record_that_was_reported_as_not_appended_is_not_in_the_log",
      "waiting_calls_end_at_their_deadline_and_release_their_resources",
      "calls_with_unfinished_requests_end_at_their_deadline",
    ])
    #expect(faults == [])
  }

  @Test func `twice the input costs at most 2.5 times the CPU time`() async throws {
    let report = try await PythonScript("AttackTests/s13_costs.py").run(timeoutSeconds: 290)
    let faults = report.faults(expecting: [
      "the_cost_of_text_fields_grows_at_most_linearly",
      "the_cost_of_repeated_fields_grows_at_most_linearly",
      "the_cost_of_header_values_grows_at_most_linearly",
      "other_clients_are_served_while_large_requests_are_parsed",
    ])
    #expect(faults == [])
  }

  @Test func `random bytes on any protocol layer do not crash the server`() async throws {
    let faults = try await PythonScript("AttackTests/w10_garbage.py").run().faults(expecting: [
      "random_bytes_instead_of_tls_do_not_crash_the_server",
      "random_bytes_inside_tls_do_not_crash_the_server",
      "random_bytes_as_messages_do_not_crash_the_server",
    ])
    #expect(faults == [])
  }

  @Test func `clients that send slowly or do not read use little memory, and are dropped`()
    async throws
  {
    let faults = try await PythonScript("AttackTests/l5_trickle.py").run().faults(expecting: [
      "connections_with_slow_prefaces_or_header_blocks_are_dropped",
      "slow_request_bodies_use_little_memory_and_end_at_their_deadline",
      "stalled_streams_use_little_memory_and_are_ended",
      "unread_unary_responses_use_little_memory_and_are_dropped",
    ])
    #expect(faults == [])
  }

  @Test func `clients that read without a break do not delay writes`() async throws {
    let faults = try await PythonScript("AttackTests/s13_busy_readers.py").run().faults(expecting: [
      "busy_readers_do_not_delay_writes"
    ])
    #expect(faults == [])
  }

  @Test func `the server stops working for calls that have ended, and clients take turns`()
    async throws
  {
    let faults = try await PythonScript("AttackTests/s16_ended_calls.py").run().faults(expecting: [
      "reads_are_dropped_when_their_call_has_ended",
      "many_reads_of_one_client_do_not_block_those_of_others",
      "a_thousand_status_calls_open_few_connections_to_other_servers",
    ])
    #expect(faults == [])
  }

  @Test func `access rules agree with a second implementation, and denials reveal no log names`()
    async throws
  {
    let faults = try await PythonScript("AttackTests/s5_access.py").run().faults(expecting: [
      "the_tested_access_rules_cover_every_method",
      "access_decisions_agree_with_a_second_implementation",
      "other_log_names_never_mean_the_default_log",
      "a_denial_does_not_reveal_whether_a_log_exists",
    ])
    #expect(faults == [])
  }

  @Test func `the memory used for all clients has one limit, and other clients are still served`()
    async throws
  {
    let faults = try await PythonScript("AttackTests/s14_memory.py").run().faults(expecting: [
      "unread_reflection_responses_use_little_memory",
      "a_reflection_stream_answers_every_request",
      "unfinished_requests_share_one_memory_limit",
      "the_data_of_denied_calls_is_discarded",
      "the_headers_of_open_calls_are_not_kept_in_memory",
      "open_streams_and_unread_responses_share_the_memory_limit",
    ])
    #expect(faults == [])
  }

  @Test func `changed rights apply to requests and calls that have already started`() async throws {
    let faults = try await PythonScript("AttackTests/s15_rights.py").run().faults(expecting: [
      "requests_that_end_after_their_rights_were_revoked_are_refused",
      "open_calls_end_when_their_rights_are_revoked",
      "a_client_revoked_during_its_handshake_is_refused",
      "adding_a_server_fails_if_the_right_is_revoked_meanwhile",
    ])
    #expect(faults == [])
  }

  @Test func `neither unfinished handshakes nor a single client can lock others out`() async throws
  {
    let faults = try await PythonScript("AttackTests/s17_places.py").run().faults(expecting: [
      "unfinished_handshakes_do_not_lock_out_clients",
      "servers_can_connect_when_clients_use_all_connections",
      "one_client_cannot_lock_out_others",
    ])
    #expect(faults == [])
  }

  @Test func `after bursts of calls the leader still leads, and other clients hardly wait`()
    async throws
  {
    let faults = try await PythonScript("AttackTests/s18_bursts.py").run().faults(expecting: [
      "calls_that_end_at_the_same_deadline_do_not_block_others",
      "waking_thousands_of_readers_does_not_block_others",
      "thousands_of_timers_do_not_block_others", "a_client_has_a_limit_of_open_calls",
      "anonymous_calls_leave_room_for_tokens_at_their_address",
      "readers_at_far_offsets_do_not_slow_down_writes",
      "producers_that_start_at_a_follower_do_not_block_others",
      "producers_that_start_at_the_same_time_do_not_block_others",
      "lists_of_cursors_that_nobody_reads_stay_within_the_memory_limit",
      "changes_at_a_follower_are_limited_as_at_the_leader",
      "ended_reads_release_their_memory",
    ])
    #expect(faults == [])
  }

  @Test func `names from clients can neither forge log lines nor open files`() async throws {
    let faults = try await PythonScript("AttackTests/s11_log_lines.py").run().faults(expecting: [
      "clients_cannot_forge_lines_in_a_text_log",
      "clients_cannot_forge_lines_in_a_json_log",
      "the_client_prints_no_control_characters_from_the_server",
      "files_are_accessible_only_to_their_owner_under_any_umask",
      "a_data_folder_is_locked_for_one_process_whatever_its_path",
      "log_names_cannot_create_files_outside_the_data_folder",
    ])
    #expect(faults == [])
  }

  @Test func `no surface accepts a forged token, or allows what the rules forbid`() async throws {
    let faults = try await PythonScript("AttackTests/s6_tokens.py").run().faults(expecting: [
      "every_surface_refuses_what_the_rules_refuse",
      "tokens_of_each_kind_of_key_are_accepted_and_forged_ones_refused",
      "a_stream_ends_with_its_token_and_with_the_key_of_its_token",
      "callers_learn_who_they_are_and_which_rule_decides",
    ])
    #expect(faults == [])
  }

  @Test func `the HTTP ports serve others whatever a client sends`() async throws {
    let faults = try await PythonScript("AttackTests/s19_http.py").run().faults(expecting: [
      "requests_sent_before_the_last_response_are_answered_in_order",
      "a_client_that_has_ended_its_output_gets_its_response",
      "a_request_for_another_protocol_is_the_last_of_its_connection",
      "abandoned_requests_for_metrics_leave_no_work_behind",
      "hundreds_of_requests_for_metrics_take_turns",
      "clients_that_send_slowly_cannot_keep_others_out",
      "a_caller_without_rights_cannot_upload_a_body",
      "text_from_clients_costs_little",
      "credentials_without_a_real_end_are_accepted",
      "a_client_revoked_during_its_handshake_is_refused",
      "uploads_that_are_abandoned_release_their_memory",
    ])
    #expect(faults == [])
  }
}
