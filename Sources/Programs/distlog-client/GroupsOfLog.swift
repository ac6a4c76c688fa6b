import DistlogClient
import JSON
import LogAPI

/// The consumer groups that the deletion of a log affects.
struct GroupsOfLog {
  private let deleted: [GroupDescription]
  private let withLetters: [GroupDescription]

  init(_ log: String, _ client: DistlogClient) async throws {
    (deleted, withLetters) = try await client.groups(needing: log)
  }

  /// Each completes "the log is ...".
  var consequences: [String] {
    deleted.map { "the source of the group \($0.name), which is deleted with it" }
      + withLetters.map {
        "the dead-letter log of the group \($0.name), whose unhandled letters (\(DecimalText.grouped($0.deadLettersWaiting + $0.redriving))) go with it; "
          + "a record that is given up then blocks its slot, unless its worker may create the log again"
      }
  }

  func add(to object: inout JSONObject) {
    if !deleted.isEmpty { object.set("deletedGroups", deleted.map(\.name)) }
    if !withLetters.isEmpty { object.set("deadLetterLogOf", withLetters.map(\.name)) }
  }
}
