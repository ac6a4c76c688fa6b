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
    if !unconfirmed.isEmpty { throw .unconfirmed("the change", on: unconfirmed) }
  }
}

extension ProgramFailure {
  /// The failure of a command whose change some servers have not confirmed.
  static func unconfirmed(_ change: String, on servers: [String]) -> ProgramFailure {
    var failure = ProgramFailure(
      .unhealthy, code: .unconfirmed,
      "\(change) is stored, but may not be in force on \(servers.joined(separator: ", "))",
      hint: "a server applies it when it catches up; stop one that is cut off and still has clients"
    )
    failure.metadata["servers"] = servers.joined(separator: ",")
    return failure
  }
}

extension ACLRule {
  var text: String { "\(denies ? "deny " : "")\(action) on \(object)" }

  var json: JSONObject {
    ["subject": subject, "action": action, "object": object, "denies": denies]
  }

  static func counted(_ count: Int) -> String { "\(count) \(count == 1 ? "rule" : "rules")" }
}
