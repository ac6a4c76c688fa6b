import AccessTokens
import TestSupport
import Testing

@Suite struct TokenSignerTests {
  private let folder: TemporaryFolder

  init() throws { folder = try TemporaryFolder() }

  private func read(_ name: String) throws -> String {
    try Subprocess.check(["cat", folder.file(name)])
  }

  @Test func `make certs creates a signing key and its key set, once`() throws {
    let script = Programs.repository + "/scripts/certs.sh"
    try Subprocess.check([script, folder.path])
    let key = try read("tokens-key.pem")
    let signer = try TokenSigner(privateKey: key)
    #expect(try read("tokens.jwks") == signer.keySet())
    #expect(
      try Subprocess.check(["stat", "-c", "%a", folder.file("tokens-key.pem")]) == "600\n")

    // A damaged key set is written again, for the same key.
    try folder.write("{}", to: "tokens.jwks")
    #expect(try Subprocess.check([script, folder.path]) == "certs: made tokens.jwks\n")
    #expect(try read("tokens-key.pem") == key)
    #expect(try read("tokens.jwks") == signer.keySet())
  }

  @Test(arguments: ["EC -pkeyopt ec_paramgen_curve:secp256k1", "RSA", "ED25519"])
  func `a key of another kind is refused`(kind: String) throws {
    let arguments = kind.split(separator: " ").map(String.init)
    let key = try Subprocess.check(["openssl", "genpkey", "-algorithm"] + arguments)
    #expect(throws: TokenError.self) { try TokenSigner(privateKey: key) }
  }

  @Test func `an encrypted key and other text are refused`() throws {
    let key = try folder.write(TokenSigner.newPrivateKey(), to: "key.pem")
    let encrypted = try Subprocess.check(
      ["openssl", "pkey", "-in", key, "-aes256", "-passout", "pass:secret"])
    for text in [encrypted, "", "key"] {
      #expect(throws: TokenError.self) { try TokenSigner(privateKey: text) }
    }
  }

  @Test(arguments: ["", "a\n", String(repeating: "a", count: 257)])
  func `a subject that no server accepts is refused`(subject: String) throws {
    let signer = try TokenSigner(privateKey: TokenSigner.newPrivateKey())
    #expect(throws: TokenError.self) {
      try signer.sign(subject: subject, issuer: "i", audience: "a", from: 0, until: 1)
    }
  }
}
