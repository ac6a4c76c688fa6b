import TestSupport
import Testing

extension RealProcesses {
  @Suite struct ProtocolTests {
    @Test func `compressed and costly requests are written as others are`() async throws {
      let report = try await PythonScript("ProcessTests/request_bodies.py").run()
      #expect(
        report.faults(expecting: [
          "a_small_request_is_written_before_costly_ones_that_end_with_it",
          "costly_requests_keep_their_order_and_their_errors",
          "grpc_requests_in_gzip_and_deflate_are_decoded",
          "compressed_grpc_requests_have_the_limits_of_others",
          "http_bodies_in_gzip_and_deflate_are_decoded",
          "a_byte_order_mark_is_skipped_before_json_only",
        ]) == [])
    }

    @Test func `clients of Durable Streams work with their defaults`() async throws {
      let report = try await PythonScript("ProcessTests/stream_defaults.py").run()
      #expect(
        report.faults(expecting: [
          "batches_of_the_official_producer_are_appended_once", "the_location_is_absolute",
          "a_stream_is_gone_at_its_expiry", "a_character_split_over_appends_is_whole_in_events",
        ]) == [])
    }

    @Test func `a server works behind a proxy, and with a collector that throttles`() async throws {
      let report = try await PythonScript("ProcessTests/neighbours.py").run()
      #expect(
        report.faults(expecting: [
          "the_page_works_under_a_prefix",
          "spans_are_sent_again_after_the_delay_that_a_collector_asks_for",
        ]) == [])
    }

    @Test func `pods need only one of IPv6 and IPv4`() async throws {
      let report = try await PythonScript("ProcessTests/ipv6.py").run()
      #expect(
        report.faults(expecting: [
          "pods_with_only_ipv6_form_a_cluster", "the_same_settings_serve_a_pod_with_only_ipv4",
        ]) == [])
    }
  }
}
