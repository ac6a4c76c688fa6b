/// The contents of a policy file: access rules and group memberships.
///
/// The file format is that of casbin's CSV adapter:
///
///     # a comment has a line of its own
///     p, root, *, produce               subject, object, action
///     p, writers, orders-*, produce     an object may end in a star
///     p, bob, log:orders-eu, consume, deny
///     g, alice, writers                 alice belongs to writers
///
/// White space around columns is ignored. A column that contains a comma is enclosed in double quotes (RFC 4180). Names
/// are compared as `Authorizer` says. The order of the lines does not matter.
package struct Policy: Sendable {
  /// Maximum size of a policy file. A larger one is rejected before parsing.
  package static let maxBytes = 4 << 20

  package let file: String
  package private(set) var rules: [PolicyRule] = []
  package private(set) var memberships: [PolicyMembership] = []
  /// Numbers of the comment lines that go on after a CR, which an editor shows as the end of a line.
  private(set) var joinedLines: [Int] = []
  /// Whether the last line ends in a line feed.
  package let endsInLineFeed: Bool
  /// Tells different files apart (64-bit FNV-1a). Never 0.
  package let hash: UInt64

  /// - Parameter file: Name of the file, for error messages.
  package init(parsing text: String, file: String) throws(PolicyError) {
    let bytes: [UInt8] = Array(text.utf8)
    self.file = file
    hash = max(1, bytes.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 })
    guard bytes.count <= Self.maxBytes else {
      throw PolicyError(
        file: file, line: 0, text: "", reason: "the file is too large (\(bytes.count) bytes)",
        remedy: "The maximum is \(Self.maxBytes) bytes. Use groups and prefixes for fewer rules."
      )
    }
    endsInLineFeed = bytes.last == UInt8(ascii: "\n")
    var number = 0
    for line in bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false) {
      number += 1
      switch try PolicyLine(line, number: number, file: file).parse() {
      case .nothing:
        let afterReturn = line.drop { $0 != UInt8(ascii: "\r") }
        if afterReturn.contains(UInt8(ascii: ",")) { joinedLines.append(number) }
      case .rule(let rule): rules.append(rule)
      case .membership(let membership): memberships.append(membership)
      }
    }
  }
}
