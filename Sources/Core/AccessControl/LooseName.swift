/// The clients that a person means by a subject, also if it is not spelt as servers spell it: `User:alice`, `temp-*`, or
/// `bob` for a user. Denials apply to all of them. A permission applies only to the exact subject.
package struct LooseName: Sendable {
  /// How a client proves who it is. Roles share the names of certificates.
  private enum Kind {
    case user, token, certificate
  }

  package static let tokenPrefix: String = "token:"
  /// Says that the rest is the name of a certificate, and not of a user.
  package static let certificatePrefix: String = "certificate:"

  /// Matched in any case.
  private static let prefixes: [(text: String, kind: Kind)] = [
    (UserName.prefix, .user), (tokenPrefix, .token), (certificatePrefix, .certificate),
    ("cert:", .certificate), ("role:", .certificate), ("group:", .certificate),
    ("cn=", .certificate),
  ]

  /// Nil for any kind.
  private let kind: Kind?
  /// Without the prefix, and without quotes and invisible characters.
  package let name: String

  package init(_ subject: String) {
    let text: String = Self.trimmed(subject.unicodeScalars)
    let prefix = Self.prefix(of: text)
    name = Self.trimmed(text.unicodeScalars.dropFirst(prefix?.text.utf8.count ?? 0))
    // Kafka calls every client User:NAME.
    kind = prefix?.kind == .user && UserName.name(in: text) == nil ? nil : prefix?.kind
  }

  var isPattern: Bool { name.utf8.contains(UInt8(ascii: "*")) }

  /// The exact subjects of this name.
  package var subjects: [String] {
    let all: [String] = [name, UserName.prefix + name, Self.tokenPrefix + name]
    return all.filter { includes($0, ignoringCase: false) }
  }

  /// Whether this stands for the exact subject of a client or role.
  /// - Parameter ignoringCase: also ignores a prefix such as `role:` in `subject`.
  func includes(_ subject: String, ignoringCase: Bool) -> Bool {
    let (own, rest): (Kind, Substring.UTF8View) = Self.split(subject)
    guard kind == nil || kind == own else { return false }
    return ignoringCase
      ? Self.matches(Self.key(of: name), Self.key(of: subject))
      : Self.matches(Array(name.utf8), Array(rest))
  }

  /// The same bytes for subjects that differ only in their prefix, and in the case of ASCII letters.
  static func key(of subject: String) -> [UInt8] {
    subject.utf8.dropFirst(prefix(of: subject)?.text.utf8.count ?? 0).map(lowercased)
  }

  /// The text after `certificatePrefix`; nil for other subjects.
  package static func certificate(in subject: String) -> String? {
    guard prefix(of: subject)?.text == certificatePrefix else { return nil }
    return String(subject.unicodeScalars.dropFirst(certificatePrefix.utf8.count))
  }

  /// The names in a list such as `alice,bob`. A distinguished name has commas, too, but is one name.
  package static func items(of subject: String) -> [String] {
    guard !subject.utf8.contains(UInt8(ascii: "=")) else { return [subject] }
    return subject.unicodeScalars.split(separator: ",").map { String($0) }
  }

  // MARK: Subjects that name no client

  /// Why no client has this subject, and what to write, as the end of a sentence.
  package static func flaw(of subject: String) -> String? {
    let rest = String(decoding: split(subject).rest, as: UTF8.self)
    if rest.isEmpty { return "names nobody: add the name" }
    // A wildcard certificate does have a name such as *.example.com.
    if rest.utf8.contains(UInt8(ascii: "*")), !subject.utf8.starts(with: "*.".utf8) {
      return "matches only itself, because a star is a pattern only in a denial: name each client"
    }
    let hasInvisible: Bool = rest.unicodeScalars.contains {
      !$0.isASCII && ($0.properties.isWhitespace || $0.properties.generalCategory == .format)
    }
    if hasInvisible || rest.utf8.first == 0x20 || rest.utf8.last == 0x20 {
      return "has an invisible character: remove it"
    }
    guard rest.unicodeScalars.first?.properties.isQuotationMark == true else { return nil }
    return "has quotes that would be part of the name: remove them"
  }

  /// What to write for a subject with a prefix that servers do not use, such as Kafka's `User:alice`.
  package static func respelt(_ subject: String) -> String? {
    guard split(subject).kind == .certificate, let prefix = prefix(of: subject),
      prefix.text != "cn="
    else { return nil }
    return (prefix.kind == .certificate ? "" : prefix.text) + LooseName(subject).name
  }

  // MARK: Bytes

  private static func split(_ subject: String) -> (kind: Kind, rest: Substring.UTF8View) {
    let exact = prefixes.prefix(2).first { subject.utf8.starts(with: $0.text.utf8) }
    return (exact?.kind ?? .certificate, subject.utf8.dropFirst(exact?.text.utf8.count ?? 0))
  }

  private static func prefix(of subject: String) -> (text: String, kind: Kind)? {
    prefixes.first { subject.utf8.starts(with: $0.text.utf8) { lowercased($0) == $1 } }
  }

  private static func lowercased(_ byte: UInt8) -> UInt8 {
    (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte) ? byte | 0x20 : byte
  }

  private static func trimmed(_ scalars: some Sequence<Unicode.Scalar>) -> String {
    func isPadding(_ scalar: Unicode.Scalar) -> Bool {
      scalar.properties.isWhitespace || scalar.properties.isQuotationMark
    }
    let visible: [Unicode.Scalar] = scalars.filter { $0.properties.generalCategory != .format }
    let inner = visible.drop(while: isPadding).reversed().drop(while: isPadding).reversed()
    return String(String.UnicodeScalarView(inner))
  }

  /// Each star in `pattern` stands for any bytes.
  private static func matches(_ pattern: [UInt8], _ text: [UInt8]) -> Bool {
    let parts = pattern.split(separator: UInt8(ascii: "*"), omittingEmptySubsequences: false)
    guard parts.count > 1, let first = parts.first, let last = parts.last else {
      return pattern == text
    }
    guard text.starts(with: first) else { return false }
    var rest: ArraySlice<UInt8> = text.dropFirst(first.count)
    for part in parts.dropFirst().dropLast() {
      while !rest.starts(with: part) {
        guard rest.popFirst() != nil else { return false }
      }
      rest = rest.dropFirst(part.count)
    }
    return rest.suffix(last.count) == last
  }
}
