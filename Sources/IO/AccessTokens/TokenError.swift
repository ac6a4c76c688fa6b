/// Why a token was refused, or why a key cannot be used: a sentence for users. It never contains a token, a signature or
/// a key.
package struct TokenError: Error, Sendable, CustomStringConvertible, Equatable {
  package let description: String
  /// Whether the token was good and has expired, so that a new one helps.
  package let isExpiry: Bool
  /// Whether a newer key set may have the token's key.
  package let isUnknownKey: Bool

  init(_ description: String, isExpiry: Bool = false, isUnknownKey: Bool = false) {
    self.isUnknownKey = isUnknownKey
    self.description = description
    self.isExpiry = isExpiry
  }
}
