import ClusterProtocol
import GRPCWire
import Passwords
import Testing

@Suite struct ScramTests {
  /// From RFC 7677 section 3.
  private let client: String = "rOprNGfwEbeRWgbNEkqO"
  private let server: String = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
  private let salt: String = "W22ZaJ0SNY7soEsUEjb6gQ=="

  private func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

  private func exchange(_ first: String, _ nonce: String, _ salt: String) throws -> ScramExchange {
    ScramExchange(
      try ScramExchange.Opening(Array(first.utf8)), serverNonce: Array(nonce.utf8),
      salt: try #require(Base64.decode(salt)), iterations: 4_096)
  }

  /// The server's last message; nil for a wrong proof.
  private func answer(_ hash: ScramHash, password: String = "pencil", echo: String, proof: String)
    throws -> String?
  {
    let bytes: [UInt8] = try #require(Base64.decode(salt))
    let verifier = PasswordVerifier(
      hash, salted: hash.salted(Array(password.utf8), salt: bytes, iterations: 4_096), salt: bytes,
      iterations: 4_096)
    let found = try exchange("n,,n=user,r=\(client)", server, salt).proof(
      in: Array("c=biws,r=\(echo),p=\(proof)".utf8))
    return verifier.signature(of: found.signed, proof: found.proof).map {
      text(ScramExchange.confirmation(signature: $0))
    }
  }

  @Test func `the login of RFC 7677 succeeds, and only with its password`() throws {
    let proof: String = "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
    #expect(
      try answer(.sha256, echo: client + server, proof: proof)
        == "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")
    #expect(try answer(.sha256, password: "pen", echo: client + server, proof: proof) == nil)
    #expect(try answer(.sha512, echo: client + server, proof: proof) == nil)
  }

  /// Python's hashlib has computed these values.
  @Test func `the same login succeeds with SHA-512, and with the nonce of old librdkafka`() throws {
    let long: String =
      "gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYPJQ=="
    #expect(
      try answer(.sha512, echo: client + server, proof: long)
        == "v=ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7Zw=="
    )
    #expect(
      try answer(
        .sha256, echo: client + client + server,
        proof: "1Y75+q7XaCGJj/r6vyQWwoNxSzV5ksS8xhp5Lqyriec=")
        == "v=3svB0h5EwFJ/+WVn2GpJ5uBzW8HEv9nm1rcYAhYlm0A=")
  }

  /// Its keys are of SHA-1, which Kafka does not offer.
  @Test func `the messages of RFC 5802 are read and written`() throws {
    let (own, other): (String, String) = ("fyko+d2lbbFgONRv9qkxdawL", "3rfcNHYJY1ZVvWVs7j")
    let login: ScramExchange = try exchange("n,,n=user,r=\(own)", other, "QSXCR+Q6sek8bf92")
    #expect(text(login.challenge) == "r=\(own)\(other),s=QSXCR+Q6sek8bf92,i=4096")
    let found = try login.proof(
      in: Array("c=biws,r=\(own)\(other),p=v0X8v3Bz2T0CJGbJQyF0X+HI4Ts=".utf8))
    #expect(
      text(found.signed) == "n=user,r=\(own),\(text(login.challenge)),c=biws,r=\(own)\(other)")
    #expect(found.proof == Base64.decode("v0X8v3Bz2T0CJGbJQyF0X+HI4Ts="))
  }

  @Test(arguments: [("y,,n=a=2Cb=3D2C,r=x", "a,b=2C"), ("n,a=é,n=é,r=x,tokenauth=false,k==", "é")])
  func `a name is unescaped, and extensions are skipped`(message: String, user: String) throws {
    #expect(try ScramExchange.Opening(Array(message.utf8)).user == user)
  }

  @Test(arguments: [
    ("", "GS2"), ("n", "GS2"), ("n,n=u,r=x", "GS2"), ("n,", "user name"),
    ("p=tls-unique,,n=u,r=x", "channel binding"),
    ("n,a=root,n=u,r=x", "authorization id"), ("n,,m=1,n=u,r=x", "mandatory"),
    ("n,,n=,r=x", "user name"),
    ("n,,n=u=2,r=x", "user name"), ("n,,n=u", "nonce"), ("n,,n=u,r=x y", "nonce"),
    ("n,,n=u,r=x,", "extension"),
    ("n,,n=u,r=x,tokenauth=true", "delegation"), ("n,,n=u\0,r=x", "zero byte"),
  ])
  func `a bad first message is refused with its cause`(message: String, cause: String) {
    let error = #expect(throws: ScramExchange.Invalid.self) {
      try ScramExchange.Opening(Array(message.utf8))
    }
    #expect(error?.reason.contains(cause) == true)
  }

  @Test(arguments: [
    ("", "channel binding"), ("c=eSws,r=xS,p=AAAA", "channel binding"),
    ("c=biws,r=x,p=AAAA", "nonce"),
    ("c=biws,r=yxS,p=AAAA", "nonce"), ("c=biws,r=xS", "proof"), ("c=biws,r=xS,p=!", "proof"),
    ("c=biws,r=xS,p=AAAA,k=v", "proof"),
  ])
  func `a bad final message is refused with its cause`(message: String, cause: String) throws {
    let login: ScramExchange = try exchange("n,,n=u,r=x", "S", salt)
    let error = #expect(throws: ScramExchange.Invalid.self) {
      try login.proof(in: Array(message.utf8))
    }
    #expect(error?.reason.contains(cause) == true)
  }
}
