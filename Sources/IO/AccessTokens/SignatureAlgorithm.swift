internal import COpenSSL

/// A signature algorithm, by its name in tokens and keys (RFC 7518 section 3.1, RFC 8037 section 3.1).
enum SignatureAlgorithm: String, Sendable {
  case rs256 = "RS256"
  case rs384 = "RS384"
  case rs512 = "RS512"
  case ps256 = "PS256"
  case ps384 = "PS384"
  case ps512 = "PS512"
  case es256 = "ES256"
  case es384 = "ES384"
  case es512 = "ES512"
  case edDSA = "EdDSA"

  /// OpenSSL's hash function; nil for EdDSA, which includes its own.
  var hash: OpaquePointer? {
    switch self {
    case .rs256, .ps256, .es256: EVP_sha256()
    case .rs384, .ps384, .es384: EVP_sha384()
    case .rs512, .ps512, .es512: EVP_sha512()
    case .edDSA: nil
    }
  }

  /// Converts a token's signature to the form that OpenSSL expects. nil if its length is wrong.
  func openSSLForm(of signature: [UInt8]) -> [UInt8]? {
    switch self {
    // RFC 7518 section 3.4: r and s, each as long as a coordinate of the curve.
    case .es256: signature.count == 64 ? DER.signature(signature) : nil
    case .es384: signature.count == 96 ? DER.signature(signature) : nil
    case .es512: signature.count == 132 ? DER.signature(signature) : nil
    case .rs256, .rs384, .rs512, .ps256, .ps384, .ps512, .edDSA: signature
    }
  }
}
