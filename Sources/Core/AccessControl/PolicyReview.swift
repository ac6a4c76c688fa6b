/// Finds the lines of a policy that cannot do what they seem to. Servers refuse a file that has any, because a guess at
/// their meaning could grant a right.
package struct PolicyReview {
  /// Maximum number of comparisons of two names in search of misspelt roles.
  private static let maxComparisons: Int = 100_000

  /// At most one for each line, in the order of the lines. Each names the file, the line, and what to write.
  package private(set) var mistakes: [String] = []
  private let clusterLog: String
  private let roles: Set<ExactName>
  /// Names that have a rule or a role.
  private let used: Set<ExactName>
  /// The subjects of rules that could be roles, by their `LooseName.key`.
  private let ruled: [[UInt8]: [String]]
  /// Those of them that have a denial.
  private let denied: [String]
  private var comparisons: Int = 0

  /// - Parameter clusterLog: the log whose rules decide about the cluster as a whole.
  package init(_ policy: Policy, clusterLog: String) {
    self.clusterLog = clusterLog
    let rules: [PolicyRule] = policy.rules.filter { !UserName.isReserved($0.subject) }
    denied = rules.filter { $0.effect == .deny }.map(\.subject)
    ruled = Dictionary(grouping: rules.map(\.subject), by: LooseName.key)
    roles = Set(policy.memberships.map { ExactName($0.group) })
    used = Set((policy.memberships.map(\.member) + policy.rules.map(\.subject)).map(ExactName.init))
    var found: [(line: Int, problem: String?)] = policy.joinedLines.map {
      ($0, "a CR alone ends no line, so the comment hides what follows: use LF or CR LF")
    }
    for rule in policy.rules { found.append((rule.line, review(rule))) }
    for membership in policy.memberships { found.append((membership.line, review(membership))) }
    mistakes = found.sorted { $0.line < $1.line }.compactMap { line, problem in
      problem.map { "\(policy.file):\(line): \($0)" }
    }
  }

  private func review(_ rule: PolicyRule) -> String? {
    if rule.action == .peer {
      return
        "the action peer has no effect, because tls.peerNames lists the servers: remove the line"
    }
    if rule.action.isAboutCluster, !coversCluster(rule.object) {
      return
        "\(rule.action.rawValue) is about the whole cluster: write * as its object, or remove the line"
    }
    // A denial applies to all that its subject can mean.
    let takesEffect: Bool = rule.effect == .deny && !LooseName(rule.subject).name.isEmpty
    return takesEffect ? nil : review(subject: rule.subject)
  }

  private mutating func review(_ membership: PolicyMembership) -> String? {
    if let problem = review(subject: membership.member) { return problem }
    let role: String = membership.group
    guard !used.contains(ExactName(role)) else { return nil }
    let problem: String = "no line names the role \(quoted(role))"
    let bytes = Array(role.utf8)
    let hasSlashes: Bool = bytes.indices.contains {
      bytes[$0...].starts(with: "//".utf8) && bytes[..<$0].last != UInt8(ascii: ":")
    }
    if hasSlashes || bytes.contains(where: "#;".utf8.contains) {
      return "\(problem): a comment needs a line of its own"
    }
    if let flaw = LooseName.flaw(of: role) { return "\(problem), which \(flaw)" }
    comparisons += denied.count
    // Any other role may have its rules in the cluster.
    let meant: String? =
      ruled[LooseName.key(of: role)]?.first
      ?? (comparisons <= Self.maxComparisons ? Nearest.misspelt(as: role, among: denied) : nil)
    return meant.map {
      "\(problem): write \(quoted($0)) or, if it is another role, give it a rule in this file"
    }
  }

  /// A role may have any name. Other names have to be those of clients.
  private func review(subject: String) -> String? {
    guard !roles.contains(ExactName(subject)) else { return nil }
    if let flaw = LooseName.flaw(of: subject) { return "\(quoted(subject)) \(flaw)" }
    guard let meant = LooseName.respelt(subject) else { return nil }
    // A role such as role:admin may have no members yet.
    let mayBeRole: Bool = ["role:", "group:"].contains { subject.utf8.starts(with: $0.utf8) }
    guard !mayBeRole || roles.contains(ExactName(meant)) else { return nil }
    return "\(quoted(subject)) names no client: write \(quoted(meant)), or remove the line"
  }

  private func coversCluster(_ object: ObjectPattern) -> Bool {
    switch object {
    case .everything: true
    case .prefix(let beginning): clusterLog.utf8.starts(with: beginning.utf8)
    case .exactly(let name): name == clusterLog
    }
  }

  private func quoted(_ name: String) -> String { "\"\(PolicyError.printable(name))\"" }
}
