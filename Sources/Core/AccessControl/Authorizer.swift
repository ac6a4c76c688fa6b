/// Applies a policy file and the stored rules: a subject may perform an action on a log only if a rule allows it and no rule denies it.
///
/// A permission applies to its exact subject, and to the members of that role. A denial must not miss its client, so it also
/// applies to all that its subject means as a `LooseName`. Likewise, a client gets the denials of the roles of every member
/// that means it, but not their permissions. The name of a role means only that role.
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

  private var numbers: [ExactName: NameNumber] = [:]
  /// The groups that each subject or group directly belongs to. The position in the array is the member's `NameNumber`.
  private var parents: [[NameNumber]] = []
  /// The name for each `NameNumber`, with its rules in the file.
  private var named: [(name: ExactName, rules: RuleSet)] = []
  /// The rules that the cluster stores, by subject.
  private var stored: [ExactName: RuleSet] = [:]
  /// The names that have members.
  private var roles: Set<ExactName> = []
  private let fileHasDenials: Bool
  /// The names in the file that have a denial or a role, except roles.
  private var namesakesInFile: Namesakes = .init()
  /// The subjects in `stored` that have a denial.
  private var storedNamesakes: Namesakes = .init()

  package init(_ policy: Policy) {
    file = policy.file
    hash = policy.hash
    fileHasDenials = policy.rules.contains { $0.effect == .deny }
    for rule in policy.rules {
      let subject = number(of: rule.subject)
      named[subject].rules.insert(rule)
    }
    for membership in policy.memberships {
      let member = number(of: membership.member)
      parents[member].append(number(of: membership.group))
      roles.insert(ExactName(membership.group))
    }
    for (number, (name, rules)) in named.enumerated()
    where (rules.hasDenials || !parents[number].isEmpty) && !roles.contains(name) {
      namesakesInFile.insert(name.text)
    }
  }

  /// Replaces the stored rules of a subject. They were validated before they were stored.
  package mutating func store(
    _ rules: [(object: String, action: String, denies: Bool)], of subject: String
  ) {
    var set = RuleSet()
    for rule in rules {
      guard let grant = Grant(rule.action),
        let object = try? ObjectPattern(rule.object, isEscaped: grant.objects == .escaped)
      else { continue }
      for right in grant.rights + (rule.denies ? [] : grant.implied) {
        set.insert(
          PolicyRule(
            subject: subject, object: object, action: right.action,
            effect: rule.denies ? .deny : .allow, line: .max, grant: rule.action), part: right.part)
      }
    }
    if stored[ExactName(subject)]?.hasDenials == true { storedNamesakes.remove(subject) }
    if set.hasDenials { storedNamesakes.insert(subject) }
    stored[ExactName(subject)] = rules.isEmpty ? nil : set
  }

  /// The rules of this file, with the stored rules of `other`, or without any.
  package func withStoredRules(of other: Authorizer?) -> Authorizer {
    var rules: Authorizer = self
    rules.stored = other?.stored ?? [:]
    rules.storedNamesakes = other?.storedNamesakes ?? Namesakes()
    return rules
  }

  package func isInFile(_ subject: String) -> Bool { !subjectAndGroups(of: subject).isEmpty }

  package func isRole(_ name: String) -> Bool { roles.contains(ExactName(name)) }

  /// A role whose name differs from that of a certificate only in case or in a prefix such as `role:`.
  package func role(like name: String) -> String? {
    guard !UserName.isReserved(name) else { return nil }
    let key: [UInt8] = LooseName.key(of: name)
    return roles.map(\.text).filter { LooseName.key(of: $0) == key }.min()
  }

  /// The denial that a permission for this action and object could not overcome.
  /// - Parameter object: "*" for all, which a denial of any one prevents.
  package func denial(subject: String, action: Action, object: String) -> PolicyRule? {
    let decision: Decision = decide(subject: subject, action: action, object: object)
    guard decision.allowed else { return decision.rule }
    guard object == "*" else { return nil }
    return rules(of: subject, action).filter { $0.effect == .deny }
      .min { ($0.line, $0.text) < ($1.line, $1.text) }
  }

  /// Whether a stored rule applies to a subject.
  package func hasStoredRules(_ subject: String) -> Bool {
    !storedRules(of: subject, subjectAndGroups(of: subject)).isEmpty
  }

  /// - Parameters:
  ///   - subject: Name of the client, from its verified certificate or access token. An empty name is always denied.
  ///   - object: Name of a log, without the prefix `log:`.
  package func allows(subject: String, action: Action, part: ActionPart? = nil, object: String)
    -> Bool
  {
    guard action != .access else {
      return decide(subject: subject, action: action, part: part, object: object).allowed
    }
    return tables(of: subject, action, part).allows(Self.name(of: object, inRulesFor: action))
  }

  /// The names in the policy, in no particular order. One that has members is left to them, unless it may use consumer groups itself.
  package var subjects: [String] {
    let roles: Set<Int> = Set(parents.joined())
    return numbers.filter {
      !roles.contains($0.value) || reach(subject: $0.key.text, action: .group) != .none
    }.map(\.key.text) + stored.keys.filter { numbers[$0] == nil }.map(\.text)
  }

  /// For how many logs the action is allowed.
  package enum Reach: Sendable {
    case none
    /// It depends on the log. It may be none, if denials cover all that is allowed.
    case some
    case all
  }

  package func reach(subject: String, action: Action, part: ActionPart? = nil) -> Reach {
    let tables: RuleTables = tables(of: subject, action, part)
    let (allowed, denied) = (tables.allowed, tables.denied)
    if allowed.isEmpty || denied.contains(where: { $0.everything != nil }) { return .none }
    return denied.isEmpty && allowed.contains { $0.everything != nil } ? .all : .some
  }

  /// Decides whether the action is allowed. If several rules lead to this result, the first in the file is named.
  /// - Parameter part: asks only for this part of the action.
  package func decide(subject: String, action: Action, part: ActionPart? = nil, object: String)
    -> Decision
  {
    let object: String = Self.name(of: object, inRulesFor: action)
    // The file is the root of trust: nothing stored locks out its administrators.
    if action == .access, !stored.isEmpty {
      let byFile: Decision = withStoredRules(of: nil).decide(
        subject: subject, action: action, object: object)
      if byFile.allowed { return byFile }
    }
    let rule: PolicyRule? = tables(of: subject, action, part).decidingRule(for: object)
    return Decision(allowed: rule?.effect == .allow, rule: rule)
  }

  /// A rule with its origin.
  package func citation(of rule: PolicyRule) -> String {
    (rule.grant == nil ? "\(file):\(rule.line)" : "stored") + ": \(rule.text)"
  }

  private static func name(of object: String, inRulesFor action: Action) -> String {
    action.hasEscapedObject ? object : topic(ofPartition: object) ?? object
  }

  /// The text before "@", if there is one. Rules name topics, so that "orders@1" cannot escape a denial of "orders".
  static func topic(ofPartition name: String) -> String? {
    name.utf8.firstIndex(of: UInt8(ascii: "@")).map {
      String(decoding: name.utf8[..<$0], as: UTF8.self)
    }
  }

  /// The names, and prefixes with their stars, for which a rule denies a subject an action.
  package func deniedObjects(of subject: String, _ action: Action) -> [String] {
    tables(of: subject, action, nil).denied.flatMap(\.all).map(\.object.text)
  }

  /// The rules about an action that apply to a subject, in no particular order.
  package func rules(of subject: String, _ action: Action, part: ActionPart? = nil)
    -> [PolicyRule]
  {
    let tables: RuleTables = tables(of: subject, action, part)
    return (tables.allowed + tables.denied).flatMap(\.all)
  }

  /// The groups that contain the subject, directly or through other groups.
  package func groups(of subject: String) -> [String] {
    subjectAndGroups(of: subject).dropFirst().map { named[$0].name.text }.sorted()
  }

  /// The subject and all groups that contain it, directly or through other groups, without duplicates. Empty if the file
  /// does not name it.
  private func subjectAndGroups(of name: String) -> [NameNumber] {
    guard let subject = numbers[ExactName(name)] else { return [] }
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

  private func tables(of subject: String, _ action: Action, _ part: ActionPart?) -> RuleTables {
    let names: [NameNumber] = subjectAndGroups(of: subject)
    var found = RuleTables()
    for name in names { named[name].rules.collect(action, part, into: &found) }
    for rules in storedRules(of: subject, names) { rules.collect(action, part, into: &found) }
    guard fileHasDenials || !storedNamesakes.isEmpty else { return found }
    var loose = RuleTables()
    for rules in rulesOfNamesakes(of: subject, names) { rules.collect(action, part, into: &loose) }
    found.denied += loose.denied
    return found
  }

  /// The rules of the other names that mean a subject or one of its roles, and the rules of their roles.
  private func rulesOfNamesakes(of subject: String, _ names: [NameNumber]) -> [RuleSet] {
    var pending: [ExactName] = [ExactName(subject)] + names.dropFirst().map { named[$0].name }
    var seen: [NameNumber] = names
    var found: [RuleSet] = []
    while let name = pending.popLast() {
      for other in storedNamesakes.all(meaning: name, isClient: isEntitled)
      where !roles.contains(other) {
        if let rules = stored[other], rules.hasLooseDenials { found.append(rules) }
      }
      for other in namesakesInFile.all(meaning: name, isClient: isEntitled) {
        for number in subjectAndGroups(of: other.text) where !seen.contains(number) {
          seen.append(number)
          let (next, rules): (ExactName, RuleSet) = named[number]
          found.append(rules)
          guard roles.contains(next) else { continue }
          pending.append(next)
          if let rules = stored[next] { found.append(rules) }
        }
      }
    }
    return found
  }

  /// Whether a name is allowed something, or has a role.
  private func isEntitled(_ name: ExactName) -> Bool {
    stored[name]?.hasPermissions == true
      || numbers[name].map { named[$0].rules.hasPermissions || !parents[$0].isEmpty } == true
  }

  /// A user's stored rules are its own, even if the file has a group of its name.
  private func storedRules(of subject: String, _ names: [NameNumber]) -> [RuleSet] {
    guard !stored.isEmpty else { return [] }
    let groups: [ExactName] = names.dropFirst().map { named[$0].name }.filter {
      UserName.name(in: $0.text) == nil
    }
    return ([ExactName(subject)] + groups).compactMap { stored[$0] }
  }

  private mutating func number(of name: String) -> NameNumber {
    if let number = numbers[ExactName(name)] { return number }
    numbers[ExactName(name)] = parents.count
    parents.append([])
    named.append((ExactName(name), RuleSet()))
    return parents.count - 1
  }
}
