/// Finds the subjects of stored rules that cannot match the clients that they seem to name.
package struct SubjectReview {
  private static let tokenPrefix: String = "token:"

  private let rules: Authorizer
  private let isUser: (_ name: String) -> Bool
  private let groups: [ExactName: [String]]
  /// Like `groups` by their folded form. There may be many, and only denials need them.
  private lazy var entitled: [ExactName: [String]] = Dictionary(
    grouping: rules.entitledNames, by: PolicyReview.folded)

  package init(_ rules: Authorizer, isUser: @escaping (_ name: String) -> Bool) {
    (self.rules, self.isUser) = (rules, isUser)
    groups = Dictionary(grouping: rules.groupNames, by: PolicyReview.folded)
  }

  /// - Parameter denies: whether the subject has a denial.
  package mutating func warning(about subject: String, denies: Bool) -> String? {
    if let name = UserName.name(in: subject), !isUser(name) {
      return "there is no user \(name): the rules apply once it is created"
    }
    let folded: ExactName = PolicyReview.folded(subject)
    func isSubject(_ name: String) -> Bool { ExactName(name) == ExactName(subject) }
    // A group may have any name.
    if groups[folded]?.contains(where: isSubject) == true { return nil }
    if let problem = oddity(of: subject) { return "\(quoted(subject)) \(problem)" }
    if let user = user(meantBy: subject) {
      return "\(subject) means a certificate; for the user, write \(user)"
    }
    var similar: [String] = groups[folded] ?? []
    if denies { similar += entitled[folded] ?? [] }
    guard !similar.contains(where: isSubject), denies || Self.isCertificate(subject),
      let other = similar.min()
    else { return nil }
    return
      "the rules for \(quoted(subject)) do not apply to \(quoted(other)): names are compared exactly"
  }

  /// The subject of the user that has the name of this certificate.
  package func user(meantBy subject: String) -> String? {
    guard UserName.name(in: subject) == nil else { return nil }
    let name: Substring =
      subject.lowercased().hasPrefix(UserName.prefix) ? subject.dropFirst(5) : subject[...]
    return isUser(String(name)) ? UserName.prefix + name : nil
  }

  private func oddity(of subject: String) -> String? {
    let isToken: Bool = subject.utf8.starts(with: Self.tokenPrefix.utf8)
    let name = String(decoding: subject.utf8.dropFirst(isToken ? 6 : 0), as: UTF8.self)
    if let oddity = PolicyReview.oddity(of: name) { return oddity }
    if name.isEmpty { return "matches no token: add the token's sub" }
    // A distinguished name has commas.
    if name.utf8.contains(UInt8(ascii: ",")), !name.utf8.contains(UInt8(ascii: "=")) {
      return "is one name, not a list: give each subject its own rules"
    }
    return user(meantBy: subject) == nil ? Self.wrongPrefix(of: subject) : nil
  }

  /// Why a name such as Kafka's `User:alice` is hardly that of a certificate, as the end of a sentence.
  static func wrongPrefix(of name: String) -> String? {
    guard isCertificate(name), let colon = name.firstIndex(of: ":") else { return nil }
    let (kind, rest): (String, Substring) = (
      name[..<colon].lowercased(), name[colon...].dropFirst()
    )
    let meant: String
    switch kind {
    case "user", "token": meant = "\(kind):\(rest)"
    case "certificate", "cert", "group", "role": meant = String(rest)
    default: return nil
    }
    return
      "matches only a certificate whose name has this prefix; did you mean \"\(PolicyError.printable(meant))\"?"
  }

  private static func isCertificate(_ subject: String) -> Bool {
    UserName.name(in: subject) == nil && !subject.utf8.starts(with: tokenPrefix.utf8)
  }

  private func quoted(_ name: String) -> String { "\"\(PolicyError.printable(name))\"" }
}
