import COpenSSL
import Testing

@testable import AccessTokens

@Suite struct KeySetTests {
  private func keySet(_ keys: String...) throws(TokenError) -> KeySet {
    let members = keys.map { "{\($0)}" }.joined(separator: ",")
    return try KeySet(Array(#"{"keys":[\#(members)]}"#.utf8), file: "idp.jwks")
  }

  /// Why a file with this text is refused.
  private func refusal(_ text: String) -> String {
    do throws(TokenError) {
      _ = try KeySet(Array(text.utf8), file: "idp.jwks")
      return "no error"
    } catch {
      return error.description
    }
  }

  @Test(arguments: TokenVectors.published + TokenVectors.others)
  func `signatures of other programs are verified, with each algorithm`(
    vector: TokenVectors.Vector
  ) throws {
    let keys = try keySet(vector.key)
    #expect(try keys.payload(of: vector.token) == Array(vector.payload.utf8))
    let parts = vector.token.split(separator: ".")
    #expect(throws: TokenError("the access token's signature is not valid")) {
      try keys.payload(of: "\(parts[0]).e30.\(parts[2])")  // another payload: {}
    }
    #expect(ERR_peek_error() == 0)
  }

  @Test func `the key decides on the algorithm, not the token`() throws {
    let wrong = TokenError(
      "the access token's algorithm (alg) is not that of a key in the key set")
    // The public key is no secret, and so must not be used as one.
    let keys = try keySet(TokenVectors.rsaKey)
    #expect(throws: wrong) { try keys.payload(of: TokenVectors.hs256) }
    // The key is for RS256, because it does not say otherwise.
    for vector in TokenVectors.others {
      #expect(throws: wrong) { try keys.payload(of: vector.token) }
    }
  }

  @Test func `keys that are not for signatures are skipped`() throws {
    let vector = TokenVectors.published[1]
    let keys = try keySet(
      TokenVectors.rsaKey + #","use":"enc""#, TokenVectors.rsaKey + #","alg":"RSA-OAEP""#,
      #""kty":"EC","crv":"secp256k1","x":"AA","y":"AA""#, #""kty":"new""#, vector.key)
    #expect(try keys.payload(of: vector.token) == Array(vector.payload.utf8))
  }

  @Test(arguments: [
    (#""kty":"oct","k":"AyM1","kid":"a""#, #"key "a" in key set idp.jwks is a secret"#),
    (TokenVectors.published[1].key + #","d":"AyM1""#, "key 1 in key set idp.jwks is a secret"),
    (TokenVectors.shortKey, "key 1 in key set idp.jwks has only 1024 bits"),
    (#""kty":"RSA","n":"=","e":"AQAB""#, "key 1 in key set idp.jwks has only 0 bits"),
    (
      TokenVectors.published[1].key.replacing(#""y":"x"#, with: #""y":"y"#),  // not on the curve
      "key 1 in key set idp.jwks is damaged"
    ),
    (#""kty":"EC","crv":"P-256","x":"AA""#, "key 1 in key set idp.jwks is damaged"),
    (#""kty":"OKP","crv":"Ed25519""#, "key 1 in key set idp.jwks is damaged"),
    (#""kty":"RSA","kty":"RSA""#, "key 1 in key set idp.jwks is not a JSON object, or repeats"),
    (TokenVectors.rsaKey + #","use":"enc""#, "key set idp.jwks has no key for signatures"),
  ])
  func `secret, weak and damaged keys are refused by name`(key: String, problem: String) {
    #expect(refusal(#"{"keys":[{\#(key)}]}"#).hasPrefix(problem))
    #expect(ERR_peek_error() == 0)
  }

  @Test func `a file that is not a key set is refused by name`() {
    #expect(refusal("-----BEGIN").hasPrefix("key set idp.jwks is not JSON ("))
    for text in ["[]", "{}", #"{"keys":{}}"#, #"{"keys":[],"keys":[]}"#] {
      #expect(refusal(text).hasPrefix(#"key set idp.jwks has no array "keys""#))
    }
  }
}
