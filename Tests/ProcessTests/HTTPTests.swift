import TestSupport
import Testing

extension RealProcesses {
  @Suite struct HTTPTests {
    @Test func `the HTTP port serves the book's curl lines, and refuses other sites`() async throws
    {
      let report = try await PythonScript("ProcessTests/http_port.py").run()
      #expect(
        report.faults(expecting: [
          "the_curl_lines_of_the_book_work_as_they_stand",
          "records_are_the_same_over_http_and_grpc", "errors_say_what_is_wrong",
          "pages_of_other_sites_are_refused", "followers_serve_reads_and_pass_on_writes",
          "slow_and_idle_connections_make_room",
        ]) == [])
    }

    @Test func `health checks are right in each state of a server`() async throws {
      let report = try await PythonScript("ProcessTests/health.py").run()
      #expect(
        report.faults(expecting: [
          "a_server_is_ready_once_it_has_joined_and_while_there_is_a_leader",
          "a_restarted_server_is_not_ready_before_it_has_caught_up",
          "a_server_that_stops_is_no_longer_ready",
          "a_full_disk_leaves_a_server_ready_as_reads_work",
          "a_server_with_a_damaged_log_is_alive_and_not_ready_until_it_is_repaired",
          "a_wrong_address_is_told_from_a_server_that_is_not_ready",
        ]) == [])
    }

    @Test func `metrics and log lines say what happened, and nothing secret`() async throws {
      let report = try await PythonScript("ProcessTests/observed.py").run()
      #expect(
        report.faults(expecting: [
          "metrics_count_what_happened", "alarms_of_certificates_and_rules_are_raised",
          "slow_calls_are_logged_with_their_stages",
          "refused_requests_are_logged_for_both_protocols",
          "a_signal_turns_debug_messages_on_and_off",
          "repeated_messages_are_folded", "nothing_secret_is_logged_at_trace_level",
        ]) == [])
    }
  }
}
