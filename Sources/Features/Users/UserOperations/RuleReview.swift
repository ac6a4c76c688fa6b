import AccessControl
import AccessGate
import ClusterProtocol
import LogAPI
import LogOperations
import LogState
import Protobuf

/// Compares the rules of a request with the users and rules in force. It refuses those that cannot do what they seem to.
struct RuleReview {
  /// Of the warnings about one change: a person reads them.
  private static let maxWarnings: Int = 20

  let rules: Authorizer
  let table: AccessTable

  /// - Parameter table: nil for the one in force on this server.
  init(_ gate: AccessGate, table: AccessTable? = nil) {
    (rules, self.table) = (gate.currentRules, table ?? gate.users.table)
  }

  // MARK: Subjects

  /// The subjects with a password, a rule or a role that `written` can mean. It is the first, if it is among them.
  func subjects(meantBy written: String) -> [String] {
    guard !rules.isRole(written), !UserName.isReserved(written) else { return [written] }
    let others: [String] =
      LooseName.certificate(in: written).map { [$0] } ?? LooseName(written).subjects
    return ([written] + others.filter { !$0.isExactly(written) }).filter {
      table[$0] != nil || rules.isInFile($0)
    }
  }

  /// A rule to grant, with the subject that is stored for it.
  func spelling(_ rule: AccessRule) throws(OperationError) -> AccessRule {
    guard !rule.denies else { return rule }
    var rule: AccessRule = rule
    if let name = LooseName.certificate(in: rule.subject), !UserName.isReserved(name) {
      rule.subject = name
    } else if let doubt = doubt(about: rule.subject) {
      let other: String = LooseName.certificatePrefix + rule.subject
      throw .invalid("subject", "\(doubt) or, for a certificate of exactly this name, \(other)")
    }
    return rule
  }

  /// Why a subject is hardly meant as the name of a certificate, and what to write.
  private func doubt(about subject: String) -> String? {
    guard !rules.isRole(subject) else { return nil }
    let name: String = subject.debugDescription
    if LooseName.items(of: subject).count > 1 {
      return "\(name) is one name, not a list: write a rule for each subject"
    }
    let user: String = UserName.prefix + subject
    let meant: String? =
      table[user]?.isUser == true ? user : rules.role(like: subject) ?? LooseName.respelt(subject)
    return meant.map { "\(name) means a certificate: write \($0)" }
  }

  // MARK: Refusals

  /// Throws if a new rule would be without effect.
  func check(_ changes: [AccessChange]) throws(OperationError) {
    for change in changes {
      for rule in change.granted {
        if let problem = flaw(of: rule, change.subject) { throw .invalid("rule", problem) }
      }
    }
  }

  private func flaw(of rule: StoredRule, _ subject: String) -> String? {
    let isLoose: Bool = rule.denies && !LooseName(subject).name.isEmpty
    if !isLoose, !rules.isRole(subject), let flaw = LooseName.flaw(of: subject) {
      return "\(subject.debugDescription) \(flaw)"
    }
    guard rule.denies else {
      let isPartial: Bool =
        rule.action == Action.backup.rawValue && !["*", LogName.default].contains(rule.object)
      return isPartial ? "a backup has all logs: grant \(subject) the action backup on *" : nil
    }
    guard Grant(rule.action)?.rights.contains(where: { $0.action == .access }) == true,
      case let decision = rules.withStoredRules(of: nil)
        .decide(subject: subject, action: .access, object: LogName.default),
      decision.allowed, let line = decision.rule
    else { return nil }
    return
      "no stored denial takes the action access from \(subject): remove \(rules.citation(of: line))"
  }

  // MARK: Warnings

  /// About the stored rules of a subject that have no effect.
  func warnings(about stored: [StoredRule], of subject: String) -> [String] {
    let doubt: String? = stored.allSatisfy(\.denies) ? nil : doubt(about: subject)
    let flaws = Set(stored.compactMap { flaw(of: $0, subject) })
    return [missingUser(subject), doubt].compactMap(\.self) + flaws.sorted()
  }

  /// About a change that is in force, and may be meant as it is.
  func warnings(after changes: [AccessChange]) -> [String] {
    var found: [String] = []
    for change in changes where found.count < Self.maxWarnings {
      let subject: String = change.subject
      if change.kind == .create, rules.isInFile(subject) {
        found.append("\(rules.file) names \(subject), so the user has those rights too")
      }
      if !change.granted.isEmpty, let text = missingUser(subject) { found.append(text) }
      found += change.granted.filter { !$0.denies }.compactMap { denial(of: $0, subject) }
    }
    return Array(found.prefix(Self.maxWarnings))
  }

  private func missingUser(_ subject: String) -> String? {
    guard let name = UserName.name(in: subject), UserName.isValid(name),
      table[subject]?.isUser != true
    else { return nil }
    return "there is no user \(name): the rules apply once it is created"
  }

  private func denial(of rule: StoredRule, _ subject: String) -> String? {
    for right in Grant(rule.action)?.rights ?? [] {
      let object: String = right.action.isAboutCluster ? LogName.default : rule.object
      let decision: Authorizer.Decision = rules.decide(
        subject: subject, action: right.action, part: right.part, object: object)
      guard !decision.allowed, let other = decision.rule else { continue }
      return
        "\(right.action.rawValue) on \(rule.object) is still denied by \(rules.citation(of: other))"
    }
    return nil
  }
}
