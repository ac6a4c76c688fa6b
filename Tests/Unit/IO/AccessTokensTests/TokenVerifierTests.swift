import COpenSSL
import Testing

@testable import AccessTokens

@Suite struct TokenVerifierTests {
  private static let now: Int64 = 1_000_000
  private let signer: TokenSigner
  private let verifier: TokenVerifier

  init() throws {
    signer = try TokenSigner(privateKey: TokenSigner.newPrivateKey())
    verifier = try TokenVerifier(
      keySet: Array(signer.keySet().utf8), file: "tokens.jwks", issuer: "idp", audience: "log")
  }

  /// Why a token is refused.
  private func refusal(_ token: String, at now: Int64 = Self.now) -> String {
    defer { #expect(ERR_peek_error() == 0) }
    do throws(TokenError) {
      _ = try verifier.verify(token, at: now)
      return "no error"
    } catch {
      return error.description
    }
  }

  private func good(from start: Int64 = Self.now, until end: Int64 = Self.now + 60) throws -> String
  {
    try signer.sign(subject: "alice", issuer: "idp", audience: "log", from: start, until: end)
  }

  @Test(arguments: ["alice", #"a"b\c"#, "CN=é,O=日本", String(repeating: "a", count: 256)])
  func `a signed token identifies its subject`(subject: String) throws {
    let token = try signer.sign(
      subject: subject, issuer: "idp", audience: "log", from: Self.now, until: Self.now + 60)
    #expect(
      try verifier.verify(token, at: Self.now)
        == TokenIdentity(subject: subject, issuer: "idp", notAfter: Self.now + 60))
  }

  @Test func `a token is valid between its times, give or take 30 seconds`() throws {
    let token = try good(from: 1000, until: 2000)
    for time: Int64 in [970, 1000, 2029] { #expect(refusal(token, at: time) == "no error") }
    #expect(refusal(token, at: 969) == "the access token is not valid yet (nbf)")
    #expect(refusal(token, at: 2030) == "the access token has expired")
  }

  @Test func `a token with any flipped bit is refused`() throws {
    let bytes = Array(try good().utf8)
    for place in bytes.indices {
      for bit in 0..<8 {
        var changed = bytes
        changed[place] ^= 1 << bit
        #expect(refusal(String(decoding: changed, as: UTF8.self)) != "no error")
      }
    }
  }

  @Test func `a token that is cut, extended or written differently is refused`() throws {
    let token = try good()
    let form = "the access token is not three parts in base64url, with dots in between"
    for count in 0..<token.count { #expect(refusal(String(token.prefix(count))) != "no error") }
    for other in [token + "=", token + ".", token + "\n", " " + token, "." + token, "a.b.c"] {
      #expect(refusal(other) == form)
    }
    #expect(refusal(token + "A") != "no error")
    #expect(
      refusal(token + String(repeating: "A", count: 15360))
        == "the access token is longer than 15360 bytes")
  }

  @Test(arguments: [
    (#"{"alg":"ES256"}"#, "no error"),
    (#"{"alg":"ES256","typ":"at+jwt","jku":"https://example.com"}"#, "no error"),
    (#"{"alg":"none"}"#, "algorithm (alg)"), (#"{"alg":"es256"}"#, "algorithm (alg)"),
    (#"{"alg":"ES384"}"#, "algorithm (alg)"), (#"{"alg":["ES256"]}"#, "algorithm (alg)"),
    (#"{}"#, "algorithm (alg)"), (#"{"alg":"ES256","kid":"other"}"#, "key (kid)"),
    (#"{"alg":"ES256","kid":null}"#, "key (kid)"), (#"{"alg":"ES256","crit":[]}"#, "(crit)"),
    (#"{"alg":"none","alg":"ES256"}"#, "repeats a member"),
    (#"{"alg":"none","\u0061lg":"ES256"}"#, "repeats a member"),
    (#"["ES256"]"#, "not a JSON object"), ("", "not a JSON object"),
  ])
  func `the header must fit the key`(header: String, problem: String) throws {
    let payload = #"{"iss":"idp","aud":"log","sub":"alice","exp":1000060}"#
    #expect(
      refusal(try signer.sign(header: header, payload: Array(payload.utf8))).contains(problem))
  }

  @Test func `a token without a signature is refused`() throws {
    let unsigned = Base64URL.encode(Array(#"{"alg":"none"}"#.utf8))
    let parts = try good().split(separator: ".")
    #expect(refusal("\(unsigned).\(parts[1]).").contains("algorithm (alg)"))
    #expect(refusal("\(parts[0]).\(parts[1]).").contains("signature"))
  }

  @Test func `a token signed with another key is refused`() throws {
    let other = try TokenSigner(privateKey: TokenSigner.newPrivateKey())
    let token = try other.sign(
      subject: "alice", issuer: "idp", audience: "log", from: Self.now, until: Self.now + 60)
    #expect(refusal(token) == "the access token's key (kid) is not in the key set")
    let nameless = try other.sign(header: #"{"alg":"ES256"}"#, payload: [])
    #expect(refusal(nameless) == "the access token's signature is not valid")
  }

  @Test(arguments: [
    (#""iss":"idp","aud":"log","sub":"a","exp":1000060"#, "no error"),
    (#""iss":"idp","aud":["x",1,"log"],"sub":"a","exp":1000060,"x":0.5"#, "no error"),
    (#""iss":"idp","aud":["x"],"sub":"a","exp":1000060"#, "audience log"),
    (#""iss":"idp","aud":{"log":1},"sub":"a","exp":1000060"#, "audience log"),
    (#""iss":"idp","sub":"a","exp":1000060"#, "audience log"),
    (#""iss":"idp ","aud":"log","sub":"a","exp":1000060"#, "issuer idp"),
    (#""aud":"log","sub":"a","exp":1000060"#, "issuer idp"),
    (#""iss":"idp","aud":"log","sub":"a""#, "(exp)"),
    (#""iss":"idp","aud":"log","sub":"a","exp":"1000060""#, "(exp)"),
    (#""iss":"idp","aud":"log","sub":"a","exp":1e400"#, "the access token"),
    (#""iss":"idp","aud":"log","sub":"a","exp":1000060.5"#, "no error"),
    (#""iss":"idp","aud":"log","sub":"a","exp":99999999999999999999"#, "(exp)"),
    (#""iss":"idp","aud":"log","sub":"a","exp":-9223372036854775808"#, "expired"),
    (#""iss":"idp","aud":"log","sub":"a","exp":NaN"#, "not a JSON object"),
    (#""iss":"idp","aud":"log","sub":"a","exp":1000060,"nbf":9223372036854775807"#, "(nbf)"),
    (#""iss":"idp","aud":"log","sub":"a","exp":1000060,"nbf":null"#, "(nbf)"),
    (#""iss":"idp","aud":"log","exp":1000060"#, "(sub)"),
    (#""iss":"idp","aud":"log","sub":"","exp":1000060"#, "(sub)"),
    (#""iss":"idp","aud":"log","sub":"a\n","exp":1000060"#, "(sub)"),
    (#""iss":"idp","aud":"log","sub":"a\u0085","exp":1000060"#, "(sub)"),
    (#""iss":"idp","aud":"log","sub":"a","sub":"root","exp":1000060"#, "repeats a member"),
    (#""iss":"idp","aud":"log","sub":"a","s\u0075b":"root","exp":1000060"#, "repeats a member"),
    (#""iss":"idp","aud":"log","sub":"a","exp":1000060}{"#, "not a JSON object"),
  ])
  func `claims that are wrong, missing or repeated are refused`(
    claims: String, problem: String
  ) throws {
    let token = try signer.sign(header: #"{"alg":"ES256"}"#, payload: Array("{\(claims)}".utf8))
    #expect(refusal(token).contains(problem))
  }

  @Test func `names are compared by their bytes`() throws {
    let verifier = try TokenVerifier(
      keySet: Array(signer.keySet().utf8), file: "tokens.jwks", issuer: "caf\u{E9}",
      audience: "log")
    for (issuer, isSame) in [("caf\u{E9}", true), ("cafe\u{301}", false)] {
      let token = try signer.sign(
        subject: "alice", issuer: issuer, audience: "log", from: Self.now, until: Self.now + 60)
      let identity = try? verifier.verify(token, at: Self.now)
      #expect((identity != nil) == isSame)
    }
  }

  @Test func `a payload that is not UTF-8 or nested too deeply is refused`() throws {
    let payloads = [
      Array(#"{"sub":""#.utf8) + [0xC3, 0x28] + Array(#""}"#.utf8),
      [UInt8](repeating: UInt8(ascii: "["), count: 5000),
    ]
    for payload in payloads {
      let token = try signer.sign(header: #"{"alg":"ES256"}"#, payload: payload)
      #expect(refusal(token).contains("not a JSON object"))
    }
  }
}
