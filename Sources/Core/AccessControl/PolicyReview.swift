/// Finds the lines of a policy that cannot do what they seem to.
package struct PolicyReview {
  private typealias Finding = (problem: String, isMistake: Bool)

  /// Maximum number of comparisons of two names in search of misspelt groups.
  private static let maxComparisons = 100_000

  /// At most one for each line, in the order of the lines.
  package private(set) var warnings: [PolicyWarning] = []
  private let clusterLog: String
  private let groups: Set<ExactName>
  /// Names that have a rule or belong to a group.
  private let used: Set<ExactName>
  /// Names that are allowed something or belong to a group, by their `folded` form.
  private let entitled: [ExactName: [String]]
  /// Subjects of denials.
  private let denied: [String]
  private var comparisons = 0

  /// - Parameter clusterLog: the log whose rules decide about the cluster as a whole.
  package init(_ policy: Policy, clusterLog: String) {
    self.clusterLog = clusterLog
    let members = policy.memberships.map(\.member)
    let allowed = policy.rules.filter { $0.effect == .allow }.map(\.subject)
    denied = policy.rules.filter { $0.effect == .deny }.map(\.subject)
    groups = Set(policy.memberships.map { ExactName($0.group) })
    used = Set((members + allowed + denied).map(ExactName.init))
    entitled = Dictionary(grouping: members + allowed, by: Self.folded)
    var found: [(line: Int, finding: Finding?)] = policy.joinedLines.map {
      ($0, ("a CR alone ends no line, so the comment hides what follows; use LF or CR LF", true))
    }
    for rule in policy.rules { found.append((rule.line, review(rule))) }
    for membership in policy.memberships { found.append((membership.line, review(membership))) }
    warnings = found.sorted { $0.line < $1.line }.compactMap { line, finding in
      finding.map {
        PolicyWarning(file: policy.file, line: line, problem: $0.problem, isMistake: $0.isMistake)
      }
    }
  }

  private func review(_ rule: PolicyRule) -> Finding? {
    let isDenial = rule.effect == .deny
    if let finding = review(subject: rule.subject, isDenied: isDenial) { return finding }
    if rule.action == .peer {
      return ("the action peer has no effect: tls.peerNames lists the servers", isDenial)
    }
    if rule.action.isAboutCluster, !coversCluster(rule.object) {
      return ("\(rule.action.rawValue) counts only on * or on the log \(clusterLog)", isDenial)
    }
    guard isDenial, !groups.contains(ExactName(rule.subject)),
      let similar = entitled[Self.folded(rule.subject)],
      !similar.contains(where: { ExactName($0) == ExactName(rule.subject) })
    else { return nil }
    return (
      "the denial for \(quoted(rule.subject)) does not apply to \(quoted(similar[0])): names are compared exactly",
      true
    )
  }

  private mutating func review(_ membership: PolicyMembership) -> Finding? {
    if let finding = review(subject: membership.member, isDenied: false) { return finding }
    let group = membership.group
    guard !used.contains(ExactName(group)) else { return nil }
    let problem = "no rule names the group \(quoted(group))"
    if group.utf8.contains(where: "#;".utf8.contains) || group.contains("//") {
      return ("\(problem): a comment needs a line of its own", true)
    }
    if let oddity = Self.oddity(of: group) { return ("\(problem), which \(oddity)", true) }
    comparisons += denied.count
    let meant =
      entitled[Self.folded(group)]?.first
      ?? (comparisons <= Self.maxComparisons ? Nearest.name(to: group, among: denied) : nil)
    return meant.map { ("\(problem); did you mean \(quoted($0))?", true) } ?? (problem, false)
  }

  /// A group may have any name. Other names have to be those of clients.
  private func review(subject: String, isDenied: Bool) -> Finding? {
    guard !groups.contains(ExactName(subject)) else { return nil }
    guard let oddity = Self.oddity(of: subject) else {
      // A group such as role:admin may have no members yet.
      let mayBeGroup: Bool = ["role:", "group:"].contains { subject.utf8.starts(with: $0.utf8) }
      return SubjectReview.wrongPrefix(of: subject).map {
        ("\(quoted(subject)) \($0)", isDenied || !mayBeGroup)
      }
    }
    // A wildcard certificate does have a name such as *.example.com.
    return ("\(quoted(subject)) \(oddity)", isDenied || !subject.utf8.starts(with: "*.".utf8))
  }

  /// Why a name is hardly that of a client, as the end of a sentence.
  static func oddity(of name: String) -> String? {
    let scalars = name.unicodeScalars
    if scalars.contains("*") {
      return "matches only itself: a star is a pattern only in an object; use a group"
    }
    let hasInvisible = scalars.contains {
      !$0.isASCII && ($0.properties.isWhitespace || $0.properties.generalCategory == .format)
    }
    if hasInvisible || scalars.first == " " || scalars.last == " " {
      return "has an invisible character that counts as part of the name"
    }
    if scalars.first?.properties.isQuotationMark == true {
      return "has quotes that count as part of the name; only straight double quotes enclose one"
    }
    return nil
  }

  private func coversCluster(_ object: ObjectPattern) -> Bool {
    switch object {
    case .everything: true
    case .prefix(let beginning): clusterLog.utf8.starts(with: beginning.utf8)
    case .exactly(let name): name == clusterLog
    }
  }

  /// A name without the differences that readers overlook: case, spaces, and the prefix of its kind.
  static func folded(_ name: String) -> ExactName {
    let bytes = name.lowercased().utf8.filter { $0 != UInt8(ascii: " ") }
    let prefix = ["token:", "cn=", "user:", "group:", "role:"].first { bytes.starts(with: $0.utf8) }
    return ExactName(String(decoding: bytes.dropFirst(prefix?.utf8.count ?? 0), as: UTF8.self))
  }

  private func quoted(_ name: String) -> String { "\"\(PolicyError.printable(name))\"" }
}
