import TestSupport
import Testing

extension RealProcesses {
  @Suite struct DurableStreamsTests {
    @Test func `writes follow the Durable Streams protocol`() async throws {
      let report = try await PythonScript("ProcessTests/stream_writes.py").run()
      #expect(
        report.faults(expecting: [
          "only_true_closes_a_stream", "a_put_succeeds_again_only_with_the_same_configuration",
          "an_expiry_is_a_plain_number_or_a_time_and_not_both",
          "a_body_needs_the_content_type_of_its_stream", "stream_seq_must_rise_byte_by_byte",
          "a_closed_stream_refuses_records_and_says_where_it_ends",
          "the_headers_of_a_producer_are_checked", "a_producer_is_deduplicated_and_fenced",
          "the_same_request_on_all_servers_at_once_is_appended_once",
          "json_is_validated_and_an_array_is_flattened_once",
          "there_are_no_forks_and_no_subscriptions",
          "the_access_rules_apply_and_no_shared_cache_may_store_a_response",
          "the_default_log_is_a_stream_of_bytes", "a_stream_expires_unless_it_is_used",
          "a_reader_keeps_a_log_that_begins_to_expire_later",
        ]) == [])
    }

    @Test func `reads follow the Durable Streams protocol`() async throws {
      let report = try await PythonScript("ProcessTests/stream_reads.py").run()
      #expect(
        report.faults(expecting: [
          "a_read_says_whether_it_has_reached_the_end",
          "every_server_has_what_another_has_acknowledged",
          "offsets_sort_as_text_and_are_no_sentinels", "now_returns_only_the_end",
          "a_long_poll_waits_for_the_next_record", "a_long_poll_ends_when_its_stream_is_closed",
          "a_cursor_never_goes_back", "events_of_binary_streams_are_base64",
          "a_record_cannot_forge_an_event", "a_control_event_follows_each_data_event",
          "events_from_now_begin_with_the_end", "the_end_of_a_closed_stream_is_reported_at_once",
          "json_is_read_as_an_array", "an_entity_tag_changes_with_the_data_and_with_closing",
          "the_records_view_adds_to_the_protocol", "events_of_records_resume_after_the_last_id",
          "a_new_log_of_the_same_name_is_not_mixed_up_with_the_old_one",
          "a_follower_loses_its_stream_with_its_right",
          "a_slow_follower_is_held_back_and_loses_nothing",
          "requests_behind_a_long_poll_and_silent_connections_harm_nobody",
          "only_listed_origins_may_use_the_port",
        ]) == [])
    }

    @Test func `stock clients follow streams while leaders are killed`() async throws {
      let report = try await PythonScript("ProcessTests/stream_clients.py").run()
      #expect(
        report.faults(expecting: [
          "the_python_client_writes_reads_and_follows_through_kills",
          "the_example_page_follows_through_kills",
          "a_reader_keeps_a_log_alive_when_another_loses_its_right",
          "a_server_that_is_not_ready_closes_the_connection_of_an_event_source",
        ]) == [])
    }

    @Test func `the page shows the cluster in a browser`() async throws {
      let report = try await PythonScript("ProcessTests/page.py").run()
      #expect(
        report.faults(expecting: [
          "the_page_shows_records_and_a_new_leader_in_time",
          "records_are_found_by_offset_and_time_with_the_keyboard",
          "the_page_has_only_the_rights_of_its_viewer",
          "the_page_says_when_it_no_longer_follows_and_shows_alarms",
        ]) == [])
    }
  }
}
