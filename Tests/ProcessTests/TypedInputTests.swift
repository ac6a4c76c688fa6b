import TestSupport
import Testing

extension RealProcesses {
  @Suite struct TypedInputTests {
    @Test func `input works as people write it, and as version 0.3 took it`() async throws {
      let report = try await PythonScript("ProcessTests/typed_input.py").run()
      let faults = report.faults(expecting: [
        "yaml_may_have_lists_booleans_and_nulls",
        "doubtful_settings_keep_their_effect_and_get_a_warning",
        "a_tilde_is_expanded_unless_data_is_in_the_old_place",
        "a_context_names_its_cluster_however_it_was_saved",
        "an_empty_log_name_destroys_nothing",
        "a_cursor_moves_by_a_distance",
        "arguments_are_read_as_people_type_them",
        "json_lines_may_have_a_byte_order_mark_and_values_keep_theirs",
        "deprecated_settings_have_their_effect",
        "deprecated_flags_and_json_members_work",
        "deprecated_fields_of_the_api_work",
      ])
      #expect(faults == [])
    }
  }
}
