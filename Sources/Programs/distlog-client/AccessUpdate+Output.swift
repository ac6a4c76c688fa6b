import ClientProgram
import DistlogClient
import JSON

extension AccessUpdate {
  var json: JSONObject {
    var object = JSONObject()
    object.set("granted", granted)
    object.set("revoked", revoked)
    object.set("unconfirmed", unconfirmed)
    if isUserUnchanged { object.set("userUnchanged", true) }
    return object
  }

  func requireConfirmation() throws(ProgramFailure) {
    try ProgramFailure.requireConfirmation(of: unconfirmed)
  }
}

extension ProgramFailure {
  /// - Parameter unconfirmed: the servers that have not confirmed a change.
  static func requireConfirmation(of unconfirmed: [String]) throws(ProgramFailure) {
    guard !unconfirmed.isEmpty else { return }
    var failure = ProgramFailure(
      .unhealthy, code: .unconfirmed,
      "the change is stored, but may not be in force on \(unconfirmed.joined(separator: ", "))",
      hint: "a server applies it when it catches up; stop one that is cut off and still has clients"
    )
    failure.metadata["servers"] = unconfirmed.joined(separator: ",")
    throw failure
  }
}

extension ACLRule {
  var text: String { "\(denies ? "deny " : "")\(action) on \(object)" }

  var json: JSONObject {
    ["subject": subject, "action": action, "object": object, "denies": denies]
  }

  static func counted(_ count: Int) -> String { "\(count) \(count == 1 ? "rule" : "rules")" }
}
