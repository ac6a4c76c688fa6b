import TestSupport
import Testing

extension RealProcesses {
  /// Certificates, tokens and access rules of a server with a configuration file.
  @Suite struct CredentialTests {
    @Test func `a reload applies a setting or names it, and bad files raise alarms`() async throws {
      let report = try await PythonScript("ProcessTests/reload_settings.py").run()
      let faults = report.faults(expecting: [
        "a_list_that_is_added_to_the_configuration_stops_a_revoked_client",
        "revoke_keeps_earlier_entries_and_other_lists",
        "a_changed_setting_is_applied_or_named",
        "rules_that_are_invalid_or_without_effect_raise_alarms",
        "expiry_is_judged_by_the_lifetime",
      ])
      #expect(faults == [])
    }

    @Test func `certificates of other issuers work, or check says why not`() async throws {
      let report = try await PythonScript("ProcessTests/issued_certificates.py").run()
      let faults = report.faults(expecting: [
        "a_cluster_forms_with_only_alternative_names_and_the_issuing_ca",
        "peers_are_recognised_by_one_field",
        "check_finds_certificates_with_which_peers_cannot_connect",
        "larger_curves_work_with_both_versions_of_tls",
        "pem_files_may_be_saved_by_any_editor",
      ])
      #expect(faults == [])
    }

    @Test func `tokens and key sets of identity providers work`() async throws {
      let report = try await PythonScript("ProcessTests/issued_tokens.py").run()
      let faults = report.faults(expecting: [
        "tokens_of_real_issuers_are_accepted",
        "a_key_for_encryption_verifies_nothing_and_stops_no_server",
        "keys_at_a_url_are_fetched_again_at_a_bounded_rate",
        "a_provider_that_fails_raises_an_alarm",
      ])
      #expect(faults == [])
    }
  }
}
