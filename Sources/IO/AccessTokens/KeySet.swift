internal import JSON
internal import Protobuf

/// A JWK set (RFC 7517): the public keys whose signatures are accepted.
struct KeySet: Sendable {
  private let keys: [PublicKey]
  /// Names of the keys in the set that verify nothing.
  private var unused: [String] = []

  /// Servers accept 16 KiB of headers in a call.
  private static let maxTokenBytes = 15 << 10
  /// Maximum number of keys tried for one token, if it does not name its key.
  private static let maxKeysTried = 16

  /// Parses `text`, the contents of the file called `file`. Errors name this file.
  init(_ text: [UInt8], file: String) throws(TokenError) {
    let value: JSONValue
    do {
      value = try text.withUnsafeBufferPointer {
        bytes throws(JSONValue.Malformed) in
        try JSONValue(parsing: UnsafeRawBufferPointer(bytes))
      }
    } catch {
      throw TokenError(
        "key set \(file) is not JSON (\(error.reason), at byte \(error.position)); "
          + "get it again from the identity provider")
    }
    guard case .array(let entries)? = JSONFields(value)?["keys"] else {
      throw TokenError(
        "key set \(file) has no array \"keys\"; use a JSON Web Key Set (RFC 7517)")
    }
    var keys: [PublicKey] = []
    for (index, entry) in entries.enumerated() {
      guard let fields = JSONFields(entry) else {
        throw TokenError(
          "key \(index + 1) in key set \(file) is not a JSON object, or repeats a member; "
            + "get the file again from the identity provider")
      }
      let id = fields.string("kid")?.debugDescription ?? "\(index + 1)"
      let key = try PublicKey(fields, name: "key \(id) in key set \(file)")
      if let key { keys.append(key) } else if let id = fields.string("kid") { unused.append(id) }
    }
    guard !keys.isEmpty else {
      throw TokenError(
        "key set \(file) has no key for signatures that is supported; "
          + "add a public key: RSA, EC with curve P-256, P-384 or P-521, or Ed25519")
    }
    self.keys = keys
  }

  /// Returns the payload of a token in the compact form (RFC 7515 section 7.1). Throws unless one of the keys signed it.
  func payload(of token: String) throws(TokenError) -> [UInt8] {
    guard token.utf8.count <= Self.maxTokenBytes else {
      throw TokenError("the access token is longer than \(Self.maxTokenBytes) bytes")
    }
    let text = Array(token.utf8)
    let parts = text.split(
      separator: UInt8(ascii: "."), maxSplits: 3, omittingEmptySubsequences: false)
    guard parts.count == 3, let header = Base64URL.decode(parts[0]),
      let payload = Base64URL.decode(parts[1]), let signature = Base64URL.decode(parts[2])
    else {
      throw TokenError("the access token is not three parts in base64url, with dots in between")
    }
    let candidates = try candidates(header)
    let signed = Array(text[..<parts[1].endIndex])
    guard candidates.contains(where: { $0.verifies(signature, of: signed) }) else {
      throw TokenError("the access token's signature is not valid")
    }
    return payload
  }

  /// The keys that may have signed a token with this header.
  private func candidates(_ header: [UInt8]) throws(TokenError) -> ArraySlice<PublicKey> {
    guard let header = JSONFields(parsing: header) else {
      throw TokenError("the access token's header is not a JSON object, or repeats a member")
    }
    guard header["crit"] == nil else {
      throw TokenError("the access token requires an extension (crit); none is supported")
    }
    var keys = keys
    if header["kid"] != nil {
      let id = header.string("kid")
      keys.removeAll { key in
        guard let id, let own = key.id else { return true }
        return !own.isExactly(id)
      }
      guard !keys.isEmpty else {
        if let id, unused.contains(where: { $0.isExactly(id) }) {
          throw TokenError(
            "the access token's key (kid) is not for signatures, or is weak or not supported")
        }
        throw TokenError("the access token's key (kid) is not in the key set", isUnknownKey: true)
      }
    }
    let algorithm = header.string("alg") ?? ""
    keys.removeAll { !$0.algorithm.rawValue.isExactly(algorithm) }
    guard !keys.isEmpty else {
      throw TokenError("the access token's algorithm (alg) is not that of a key in the key set")
    }
    return keys.prefix(Self.maxKeysTried)
  }
}
