internal import COpenSSL
internal import JSON

/// A public key of a key set, and the one algorithm whose signatures it verifies. The key determines the algorithm, never
/// the token.
struct PublicKey: Sendable {
  /// The key's name in tokens (`kid`).
  let id: String?
  let algorithm: SignatureAlgorithm
  private let key: OpenSSLKey

  private static let minRSABits = 2048

  /// Reads a JSON Web Key (RFC 7517 section 4), which errors call `name`. nil if it is not for signatures, or of a kind
  /// that is not supported: the key sets of identity providers may have such keys, too.
  init?(_ fields: JSONFields, name: String) throws(TokenError) {
    guard fields["d"] == nil, fields["k"] == nil else {
      throw TokenError(
        "\(name) is a secret, with which anybody who reads the file could sign tokens; "
          + "replace it, and put only public keys into the file")
    }
    guard fields["use"] == nil || fields.string("use") == "sig" else { return nil }
    let kind = fields.string("kty")
    let (x, y) = (fields.bytes("x"), fields.bytes("y"))
    let algorithms: [SignatureAlgorithm]
    let encoded: [UInt8]
    switch (kind, fields.string("crv")) {
    case ("RSA"?, _):
      algorithms = [.rs256, .rs384, .rs512, .ps256, .ps384, .ps512]
      encoded = DER.rsaKey(modulus: fields.bytes("n"), exponent: fields.bytes("e"))
    case ("EC"?, "P-256"?): (algorithms, encoded) = ([.es256], DER.p256Key(x: x, y: y))
    case ("EC"?, "P-384"?): (algorithms, encoded) = ([.es384], DER.p384Key(x: x, y: y))
    case ("EC"?, "P-521"?): (algorithms, encoded) = ([.es512], DER.p521Key(x: x, y: y))
    case ("OKP"?, "Ed25519"?): (algorithms, encoded) = ([.edDSA], DER.ed25519Key(x))
    default: return nil
    }
    let named = fields["alg"] == nil ? algorithms[0].rawValue : fields.string("alg")
    guard let algorithm = algorithms.first(where: { $0.rawValue == named }) else { return nil }
    // A server of 1.0 starts with bad keys for these algorithms, so this one does, too.
    let isSkippedIfBad = [.ps384, .ps512, .es512].contains(algorithm)
    guard let key = OpenSSLKey(publicKey: encoded) else {
      if isSkippedIfBad { return nil }
      throw TokenError("\(name) is damaged; get the file again from the identity provider")
    }
    guard kind != "RSA" || key.bits >= Self.minRSABits else {
      if isSkippedIfBad { return nil }
      throw TokenError(
        "\(name) has only \(key.bits) bits; "
          + "replace it by an RSA key of at least \(Self.minRSABits) bits")
    }
    id = fields.string("kid")
    // RFC 7517 section 4.3.
    let mayVerify: Bool
    if case .array(let operations)? = fields["key_ops"] {
      mayVerify = operations.contains { operation in
        if case .string(let name) = operation { name == "verify" || name == "sign" } else { false }
      }
    } else {
      mayVerify = fields.string("key_ops").map { $0 == "verify" || $0 == "sign" } ?? true
    }
    guard mayVerify else { return nil }
    self.algorithm = algorithm
    self.key = key
  }

  func verifies(_ signature: [UInt8], of text: [UInt8]) -> Bool {
    guard let signature = algorithm.openSSLForm(of: signature), let context = EVP_MD_CTX_new()
    else { return false }
    defer {
      EVP_MD_CTX_free(context)
      ERR_clear_error()
    }
    var settings: OpaquePointer?  // belongs to `context`
    guard EVP_DigestVerifyInit(context, &settings, algorithm.hash, nil, key.pointer) == 1 else {
      return false
    }
    if [.ps256, .ps384, .ps512].contains(algorithm) {
      // RFC 7518 section 3.5: the salt is as long as the hash.
      guard EVP_PKEY_CTX_set_rsa_padding(settings, RSA_PKCS1_PSS_PADDING) == 1,
        EVP_PKEY_CTX_set_rsa_pss_saltlen(settings, RSA_PSS_SALTLEN_DIGEST) == 1
      else { return false }
    }
    return EVP_DigestVerify(context, signature, signature.count, text, text.count) == 1
  }
}
