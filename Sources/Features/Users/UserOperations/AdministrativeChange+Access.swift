import ClusterProtocol
import LogAPI
import LogOperations
import Passwords

extension AdministrativeChange {
  /// One for each change. The first rules of a new user belong to its creation.
  static func all(in changes: [AccessChange]) -> [AdministrativeChange] {
    var changes: [AccessChange] = changes
    if let first = changes.first, first.kind == .create,
      let place = changes.lastIndex(where: { $0.subject == first.subject }), place > 0
    {
      let own: AccessChange = changes.remove(at: place)
      changes[0].granted += own.granted
    }
    return changes.map { AdministrativeChange($0) }
  }

  /// Names all rules, and of a verifier only its mechanism.
  private init(_ change: AccessChange) {
    var parts: [String] =
      change.granted.map { "grant \($0.text)" } + change.revoked.map { "revoke \($0.text)" }
    let method: String
    switch change.kind {
    case .create: method = LogMethod.createUser.path
    case .delete: method = LogMethod.deleteUser.path
    case .rotate:
      method = LogMethod.rotatePassword.path
      parts.append("keep the old one for \(change.keepOldSeconds) s")
    case .edit:
      method = change.verifiers.isEmpty ? LogMethod.changeRules.path : "AlterUserScramCredentials"
      parts += change.verifiers.map {
        "\($0.storedKey.isEmpty ? "remove" : "set") \($0.hash.mechanism)"
      }
    }
    self.init(method, of: change.subject, .text(parts.joined(separator: ", ")))
  }
}

extension StoredRule {
  var text: String { "\(denies ? "deny " : "")\(action) on \(object)" }
}
