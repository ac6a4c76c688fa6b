/// The rules of one subject or group from one source: the file, or the cluster.
struct RuleSet: Sendable {
  private var permissions: [Grant.Right: RuleTable] = [:]
  private var denials: [Grant.Right: RuleTable] = [:]
  /// The denials of parts again, by their action.
  private var deniedParts: [Action: RuleTable] = [:]

  /// Whether a denial can mean other clients than its exact subject. An ACL of Kafka names the kind of its client.
  private(set) var hasLooseDenials: Bool = false

  var hasPermissions: Bool { !permissions.isEmpty }
  var hasDenials: Bool { !denials.isEmpty }

  mutating func insert(_ rule: PolicyRule, part: ActionPart? = nil) {
    let right = Grant.Right(action: rule.action, part: part)
    guard rule.effect == .deny else { return permissions[right, default: RuleTable()].insert(rule) }
    denials[right, default: RuleTable()].insert(rule)
    hasLooseDenials =
      hasLooseDenials || rule.grant?.hasPrefix(Grant.kafkaPrefix) != true
      || LooseName.flaw(of: rule.subject) != nil
    if part != nil { deniedParts[rule.action, default: RuleTable()].insert(rule) }
  }

  /// Adds the tables that decide about an action or, if there is one, about its part.
  func collect(_ action: Action, _ part: ActionPart?, into found: inout RuleTables) {
    func add(_ right: Grant.Right) {
      if let table = permissions[right] { found.allowed.append(table) }
      if let table = denials[right] { found.denied.append(table) }
    }
    add(Grant.Right(action: action, part: nil))
    if part != nil {
      add(Grant.Right(action: action, part: part))
    } else if let table = deniedParts[action] {
      found.denied.append(table)
    }
  }
}

/// All rules that apply to one subject and action.
struct RuleTables {
  var allowed: [RuleTable] = []
  var denied: [RuleTable] = []

  /// As `decidingRule` decides, without a search for the first rule.
  func allows(_ object: String) -> Bool {
    !denied.contains { $0.matches(object) } && allowed.contains { $0.matches(object) }
  }

  /// A denial wins. Of several rules with the same effect, the first in the file does.
  func decidingRule(for object: String) -> PolicyRule? {
    func first(in tables: [RuleTable]) -> PolicyRule? {
      tables.compactMap { $0.firstRule(matching: object) }.min { $0.line < $1.line }
    }
    return first(in: denied) ?? first(in: allowed)
  }
}

/// Rules with the same effect, subject and action, indexed by object.
struct RuleTable: Sendable {
  private(set) var everything: PolicyRule?
  private var exact: [ExactName: PolicyRule] = [:]
  private var prefixes: [(beginning: String, rule: PolicyRule)] = []

  var all: [PolicyRule] {
    let rules = Array(exact.values) + prefixes.map(\.rule)
    return everything.map { rules + [$0] } ?? rules
  }

  /// Adds a rule. Must be called in the order of the policy file: of two rules for the same object, the first is kept.
  mutating func insert(_ rule: PolicyRule) {
    switch rule.object {
    case .everything: if everything == nil { everything = rule }
    case .exactly(let name): exact.merge([ExactName(name): rule]) { first, _ in first }
    case .prefix(let beginning): prefixes.append((beginning, rule))
    }
  }

  func matches(_ object: String) -> Bool {
    everything != nil || exact.keys.contains(ExactName(object))
      || prefixes.contains { object.utf8.starts(with: $0.beginning.utf8) }
  }

  func firstRule(matching object: String) -> PolicyRule? {
    let byPrefix = prefixes.first { object.utf8.starts(with: $0.beginning.utf8) }?.rule
    return [everything, exact[ExactName(object)], byPrefix].compactMap(\.self)
      .min { $0.line < $1.line }
  }
}
