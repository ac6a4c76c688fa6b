import AccessControl
import ClusterProtocol
import LogAPI
import LogState

/// Finds where a change that is in force may not do what its author expects.
struct ChangeReview {
  /// Of each list: a person reads the warnings.
  private static let maxItems: Int = 20

  private let rules: Authorizer
  private let table: AccessTable

  init(_ rules: Authorizer, _ table: AccessTable) { (self.rules, self.table) = (rules, table) }

  func warnings(after changes: [AccessChange]) -> [String] {
    let all: [String] = changes.prefix(Self.maxItems).flatMap {
      (change: AccessChange) -> [String] in
      var found: [String?] = [doubt(about: change)]
      found += change.granted.prefix(Self.maxItems).map {
        contradiction(of: $0, change.subject, allowed: !$0.denies)
      }
      found += change.revoked.prefix(Self.maxItems).filter { !$0.denies }.map {
        contradiction(of: $0, change.subject, allowed: false)
      }
      return found.compactMap(\.self)
    }
    let sizes: [Int] =
      [all.count, changes.count] + changes.flatMap { [$0.granted.count, $0.revoked.count] }
    guard sizes.contains(where: { $0 > Self.maxItems }) else { return all }
    return all.prefix(Self.maxItems) + [
      "only the first \(Self.maxItems) rules were compared with the others; `acl check` shows what holds"
    ]
  }

  private func doubt(about change: AccessChange) -> String? {
    let subject: String = change.subject
    if change.kind == .create, rules.isInFile(subject) {
      return
        "\(rules.file) names \(subject), so the user has those rights too, as has a certificate of that name"
    }
    if let name = UserName.name(in: subject) {
      return table[subject]?.isUser == true || change.granted.isEmpty
        ? nil : "there is no user \(name): the rules apply once it is created"
    }
    let name: Substring =
      subject.lowercased().hasPrefix(UserName.prefix) ? subject.dropFirst(5) : subject[...]
    guard table[UserName.prefix + name]?.isUser == true else { return nil }
    return "\(subject) means a certificate; for the user, write \(UserName.prefix)\(name)"
  }

  /// Names the other rule that decides, if the result is not `allowed`.
  private func contradiction(of rule: StoredRule, _ subject: String, allowed: Bool) -> String? {
    for right in Grant(rule.action)?.rights ?? [] {
      let object: String = right.action.isAboutCluster ? LogName.default : rule.object
      let decision = rules.decide(
        subject: subject, action: right.action, part: right.part, object: object)
      guard decision.allowed != allowed, let other = decision.rule else { continue }
      return
        "\(right.action.rawValue) on \(rule.object) is still \(allowed ? "denied" : "allowed") by "
        + rules.citation(of: other)
    }
    return nil
  }
}
