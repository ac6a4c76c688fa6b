import AccessControl
import ClusterProtocol
import LogAPI
import LogState

/// Finds where stored rules, or a change that is in force, may not do what their author expects.
struct RuleReview {
  /// Of each list in a change: a person reads the warnings.
  private static let maxItems: Int = 20

  private let rules: Authorizer
  private var subjects: SubjectReview

  init(_ rules: Authorizer, _ table: AccessTable) {
    self.rules = rules
    subjects = SubjectReview(rules) { table[UserName.prefix + $0]?.isUser == true }
  }

  /// About those rules of a subject that cannot match what they seem to.
  mutating func warnings(about stored: [StoredRule], of subject: String) -> [String] {
    guard !stored.isEmpty else { return [] }
    let first: String? = subjects.warning(about: subject, denies: stored.contains(where: \.denies))
    return ([first] + stored.map { flaw(of: $0, subject) }).compactMap(\.self)
  }

  mutating func warnings(after changes: [AccessChange]) -> [String] {
    var all: [String] = []
    for change in changes { all += warnings(about: change.granted, of: change.subject) }
    for change in changes.prefix(Self.maxItems) {
      var found: [String?] = [doubt(about: change)]
      found += change.granted.prefix(Self.maxItems).filter { flaw(of: $0, change.subject) == nil }
        .map { contradiction(of: $0, change.subject, allowed: !$0.denies) }
      found += change.revoked.prefix(Self.maxItems).filter { !$0.denies }.map {
        contradiction(of: $0, change.subject, allowed: false)
      }
      all += found.compactMap(\.self)
    }
    let sizes: [Int] =
      [all.count, changes.count] + changes.flatMap { [$0.granted.count, $0.revoked.count] }
    guard sizes.contains(where: { $0 > Self.maxItems }) else { return all }
    return all.prefix(Self.maxItems) + [
      "only the first \(Self.maxItems) rules were compared with the others; `acl check` shows what holds"
    ]
  }

  private func flaw(of rule: StoredRule, _ subject: String) -> String? {
    guard let grant = Grant(rule.action) else { return nil }
    var name: String { "\"\(rule.text)\" of \(subject)" }
    guard rule.denies else {
      let isPartial: Bool =
        rule.action == Action.backup.rawValue && !["*", LogName.default].contains(rule.object)
      return isPartial ? "\(name) is not enough: a backup has all logs, so grant it on *" : nil
    }
    if grant.rights.isEmpty { return "\(name) has no effect: no request needs that right" }
    guard grant.rights.contains(where: { $0.action == .access }),
      case let decision = rules.decide(subject: subject, action: .access, object: LogName.default),
      decision.allowed, let other = decision.rule
    else { return nil }
    return "despite \(name), access is still allowed by \(rules.citation(of: other))"
  }

  private func doubt(about change: AccessChange) -> String? {
    let subject: String = change.subject
    if change.kind == .create, rules.isInFile(subject) {
      return
        "\(rules.file) names \(subject), so the user has those rights too, as has a certificate of that name"
    }
    guard change.granted.isEmpty, let user = subjects.user(meantBy: subject) else { return nil }
    return "\(subject) means a certificate; for the user, write \(user)"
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
