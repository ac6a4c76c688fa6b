import AccessControl
package import ClusterProtocol
package import LogAPI
package import LogOperations
import Protobuf

extension StoredRule {
  /// A distinguished name can be long.
  private static let maxSubjectBytes: Int = 512

  /// Checks a client's rule with its subject, and gives its object the one spelling that is stored.
  package init(validating rule: AccessRule) throws(OperationError) {
    try Self.check(subject: rule.subject, denies: rule.denies)
    guard let grant = Grant(rule.action) else {
      let nearest: String =
        Nearest.name(to: rule.action, among: Grant.names).map { "did you mean \($0)? It " } ?? ""
      throw .invalid("action", "\(nearest)must be one of \(Grant.names.joined(separator: ", "))")
    }
    // The file drops this prefix, so the rule would be about other groups.
    guard grant.objects != .escaped || !rule.object.utf8.starts(with: "log:".utf8) else {
      throw .invalid("object", "write a name that begins with log: as log%3A")
    }
    let object: String
    do { object = try ObjectPattern(rule.object, isEscaped: grant.objects == .escaped).text } catch
    {
      throw .invalid("object", "\(error.reason). \(error.remedy)")
    }
    guard grant.objects != .cluster || object == "*" else {
      throw .invalid("object", "\(rule.action) is about the whole cluster, so its object must be *")
    }
    self.init(object: object, action: rule.action, denies: rule.denies)
  }

  private static func check(subject: String, denies: Bool) throws(OperationError) {
    if let name = UserName.name(in: subject) {
      // In a denial, a star stands for any characters.
      let sample = String(name.unicodeScalars.map { denies && $0 == "*" ? "a" : Character($0) })
      _ = try UserOperations.subject(of: sample, field: "subject")
    }
    guard (1...maxSubjectBytes).contains(subject.utf8.count), !subject.isExactly("*"),
      subject.unicodeScalars.allSatisfy({
        ![.control, .format].contains($0.properties.generalCategory)
      }),
      subject.utf8.first != 0x20, subject.utf8.last != 0x20
    else {
      throw .invalid(
        "subject",
        "must be user:NAME, token:NAME, or the name of a certificate or of a group in the file, with up to "
          + "\(maxSubjectBytes) visible bytes; a star alone matches nobody")
    }
  }
}

extension [AccessChange] {
  /// One edit for each subject of these rules.
  package init(granting granted: [AccessRule], revoking revoked: [AccessRule] = [])
    throws(OperationError)
  {
    var changes = WireMap<AccessChange>()
    for (rules, list) in [(granted, \AccessChange.granted), (revoked, \AccessChange.revoked)] {
      for rule in rules {
        let stored = try StoredRule(validating: rule)
        if changes[rule.subject] == nil {
          changes[rule.subject] = AccessChange(.edit, of: rule.subject)
        }
        changes[rule.subject]?[keyPath: list].append(stored)
      }
    }
    self = changes.pairs.map(\.value)
    for place in indices {
      var revoked: Set<StoredRule> = []
      self[place].revoked.removeAll { !revoked.insert($0).inserted }
      guard revoked.isDisjoint(with: self[place].granted) else {
        throw .invalid("revoke", "has a rule that the same request grants")
      }
    }
  }
}
