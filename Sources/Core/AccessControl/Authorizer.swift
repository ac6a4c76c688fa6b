/// Applies a policy: a subject may perform an action on a log only if a rule allows it and no rule denies it.
package struct Authorizer: Sendable {
  /// Whether an action is allowed, and the rule that decides it. If no rule applies, `rule` is nil: the action is
  /// denied.
  package struct Decision: Sendable {
    package let allowed: Bool
    package let rule: PolicyRule?
  }

  /// Number that stands for the name of a subject or group: its position in the array `parents`.
  private typealias NameNumber = Int

  /// Name of the policy file.
  package let file: String
  /// Hash of the policy file.
  package let hash: UInt64

  private struct Scope: Hashable {
    let name: NameNumber
    let action: Action
  }

  private var numbers: [ExactName: NameNumber] = [:]
  /// The groups that each subject or group directly belongs to. The position in the array is the member's `NameNumber`.
  private var parents: [[NameNumber]] = []
  private var denials: [Scope: RuleTable] = [:]
  private var permissions: [Scope: RuleTable] = [:]

  package init(_ policy: Policy) {
    file = policy.file
    hash = policy.hash
    for rule in policy.rules {
      let scope = Scope(name: number(of: rule.subject), action: rule.action)
      switch rule.effect {
      case .allow: permissions[scope, default: RuleTable()].insert(rule)
      case .deny: denials[scope, default: RuleTable()].insert(rule)
      }
    }
    for membership in policy.memberships {
      let member = number(of: membership.member)
      parents[member].append(number(of: membership.group))
    }
  }

  /// - Parameters:
  ///   - subject: Name of the client, from its verified certificate or access token. An empty name is always denied.
  ///   - object: Name of a log, without the prefix `log:`.
  package func allows(subject: String, action: Action, object: String) -> Bool {
    decide(subject: subject, action: action, object: object).allowed
  }

  /// The names in the policy, in no particular order. One that has members is left to them, unless it may use consumer groups itself.
  package var subjects: [String] {
    let roles: Set<Int> = Set(parents.joined())
    return numbers.filter {
      !roles.contains($0.value) || reach(subject: $0.key.text, action: .group) != .none
    }.map(\.key.text)
  }

  /// For how many logs the action is allowed.
  package enum Reach: Sendable {
    case none
    /// It depends on the log. It may be none, if denials cover all that is allowed.
    case some
    case all
  }

  package func reach(subject: String, action: Action) -> Reach {
    guard !subject.isEmpty, let number = numbers[ExactName(subject)] else { return .none }
    let scopes = subjectAndGroups(of: number).map { Scope(name: $0, action: action) }
    let (allowed, denied) = (
      scopes.compactMap { permissions[$0] }, scopes.compactMap { denials[$0] }
    )
    if allowed.isEmpty || denied.contains(where: { $0.everything != nil }) { return .none }
    return denied.isEmpty && allowed.contains { $0.everything != nil } ? .all : .some
  }

  /// Like `allows`, but with the action given by its name. Returns false if there is no action of this name.
  package func permits(_ subject: String, _ action: String, _ object: String) -> Bool {
    Action(rawValue: action).map { allows(subject: subject, action: $0, object: object) } ?? false
  }

  /// Decides whether the action is allowed. If several rules lead to this result, the first in the file is named.
  package func decide(subject: String, action: Action, object: String) -> Decision {
    guard !subject.isEmpty, let number = numbers[ExactName(subject)] else {
      return Decision(allowed: false, rule: nil)
    }
    let names = subjectAndGroups(of: number)
    // The objects of these two are no logs, and may have any character.
    let isLog: Bool = action != .group && action != .transaction
    let object: String = isLog ? Self.topic(ofPartition: object) ?? object : object
    if let rule = firstRule(in: denials, names: names, action: action, object: object) {
      return Decision(allowed: false, rule: rule)
    }
    let rule = firstRule(in: permissions, names: names, action: action, object: object)
    return Decision(allowed: rule != nil, rule: rule)
  }

  /// The text before "@", if there is one. Rules name topics, so that "orders@1" cannot escape a denial of "orders".
  static func topic(ofPartition name: String) -> String? {
    name.utf8.firstIndex(of: UInt8(ascii: "@")).map {
      String(decoding: name.utf8[..<$0], as: UTF8.self)
    }
  }

  /// The names, and prefixes with their stars, for which a rule denies a subject an action.
  package func deniedObjects(of subject: String, _ action: Action) -> [String] {
    guard let number = numbers[ExactName(subject)] else { return [] }
    return subjectAndGroups(of: number).flatMap { name -> [String] in
      denials[Scope(name: name, action: action)]?.all.map(\.object.text) ?? []
    }
  }

  /// The rules about an action that apply to a subject, in no particular order.
  package func rules(of subject: String, _ action: Action) -> [PolicyRule] {
    guard !subject.isEmpty, let number = numbers[ExactName(subject)] else { return [] }
    return subjectAndGroups(of: number).flatMap { name -> [PolicyRule] in
      let scope = Scope(name: name, action: action)
      return (permissions[scope]?.all ?? []) + (denials[scope]?.all ?? [])
    }
  }

  /// The groups that contain the subject, directly or through other groups.
  package func groups(of subject: String) -> [String] {
    guard let number = numbers[ExactName(subject)] else { return [] }
    let groups = Set(subjectAndGroups(of: number).dropFirst())
    return numbers.filter { groups.contains($0.value) }.map(\.key.text).sorted()
  }

  /// The subject and all groups that contain it, directly or through other groups, without duplicates.
  private func subjectAndGroups(of subject: NameNumber) -> [NameNumber] {
    guard !parents[subject].isEmpty else { return [subject] }
    var names = [subject]
    var seen: Set = [subject]
    var next = 0
    while next < names.count {
      for group in parents[names[next]] where seen.insert(group).inserted { names.append(group) }
      next += 1
    }
    return names
  }

  private func firstRule(
    in tables: [Scope: RuleTable], names: [NameNumber], action: Action, object: String
  ) -> PolicyRule? {
    names.compactMap { tables[Scope(name: $0, action: action)]?.firstRule(matching: object) }
      .min { $0.line < $1.line }
  }

  private mutating func number(of name: String) -> NameNumber {
    if let number = numbers[ExactName(name)] { return number }
    numbers[ExactName(name)] = parents.count
    parents.append([])
    return parents.count - 1
  }
}

/// Rules with the same effect, subject and action, indexed by object.
private struct RuleTable: Sendable {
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

  func firstRule(matching object: String) -> PolicyRule? {
    let byPrefix = prefixes.first { object.utf8.starts(with: $0.beginning.utf8) }?.rule
    return [everything, exact[ExactName(object)], byPrefix].compactMap(\.self)
      .min { $0.line < $1.line }
  }
}
