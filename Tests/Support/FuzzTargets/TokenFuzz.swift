import AccessTokens

/// Fuzzes key sets and access tokens. They must be valid, or be refused with a readable error.
enum TokenFuzz {
  private static let now: Int64 = 1_000_000
  private static let claims = #"{"iss":"idp","aud":["log"],"sub":"alice","exp":1000060,"nbf":1}"#

  private struct Keys: Sendable {
    let signer: TokenSigner
    let verifier: TokenVerifier

    init() throws(TokenError) {
      signer = try TokenSigner(privateKey: TokenSigner.newPrivateKey())
      verifier = try TokenVerifier(
        keySet: Array(signer.keySet().utf8), file: "own.jwks", issuer: "idp", audience: "log")
    }
  }

  private static let keys = Result { () throws(TokenError) in try Keys() }

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    var input = input
    let kind = input.byte() % 4
    let identity: TokenIdentity?
    do throws(TokenError) {
      identity = try verify(input, kind: kind)
    } catch {
      try require(!error.description.isEmpty, "an error has no text")
      try require(
        !error.description.unicodeScalars.contains { $0.value < 0x20 },
        "an error has control characters")
      return
    }
    guard let identity else { return }
    try require(kind != 1, "a token that was not signed is accepted")
    try require(!identity.subject.isEmpty, "a token without a subject is accepted")
    try require(identity.notAfter > now - 60, "an expired token is accepted")
  }

  /// Uses the input as a key set, as a token, as a signed header, or as signed claims.
  private static func verify(
    _ input: FuzzInput, kind: UInt8
  ) throws(TokenError) -> TokenIdentity? {
    let keys = try keys.get()
    let token: String
    switch kind {
    case 0:
      _ = try TokenVerifier(
        keySet: Array(input.rest), file: "idp.jwks", issuer: "idp", audience: "log")
      return nil
    case 1: token = input.text()
    case 2: token = try keys.signer.sign(header: input.text(), payload: Array(claims.utf8))
    default: token = try keys.signer.sign(header: #"{"alg":"ES256"}"#, payload: Array(input.rest))
    }
    return try keys.verifier.verify(token, at: now)
  }

  static var seeds: [[UInt8]] {
    let keySet = """
      {"keys":[{"kty":"EC","crv":"P-256","kid":"a","use":"sig","alg":"ES256",\
      "x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",\
      "y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"},{"kty":"oct"},{"kty":"OKP",\
      "crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}
      """
    let inputs: [(kind: UInt8, text: String)] = [
      (0, keySet), (1, "eyJhbGciOiJFUzI1NiJ9.e30.DtEhU3ljbEg8L38VWAfUAqOyKAM6"),
      (2, #"{"alg":"ES256","typ":"JWT"}"#), (2, #"{"alg":"none","kid":"a","crit":["b64"]}"#),
      (3, claims), (3, #"{"iss":"idp","aud":"log","sub":"\u00e9","exp":1e9,"nbf":-1}"#),
    ]
    return inputs.map { [$0.kind] + Array($0.text.utf8) }
  }
}
