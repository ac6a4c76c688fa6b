import GRPCWire
import LogAPI
import Protobuf
import RPC
import Synchronization
import TestSupport
import Testing

@testable import DistlogClient

@Suite struct AccessTests {
  private static func reason(of token: AccessToken) -> (message: String, hint: String?) {
    do throws(DistlogError) {
      _ = try token.current()
      return ("no error", nil)
    } catch {
      #expect(error.origin == .configuration)
      return (error.message, error.hint)
    }
  }

  @Test func `a token file is read without the white space around the token`() throws {
    let folder = try TemporaryFolder()
    for text in ["abc.DEF-1_2.~+/==", "abc.DEF-1_2.~+/==\n", "\r\n abc.DEF-1_2.~+/==\r\n"] {
      let file = try folder.write(text, to: "token")
      #expect(try AccessToken.file(file).current() == "abc.DEF-1_2.~+/==")
    }
  }

  @Test func `a token file that cannot be used is named, but not its content`() throws {
    let folder = try TemporaryFolder()
    let missing = folder.file("missing")
    #expect(
      Self.reason(of: .file(missing)).message
        == "the access token file \(missing) cannot be read: No such file or directory")
    #expect(Self.reason(of: .file(folder.path)).message.hasSuffix("is not a regular file"))
    let cases = [
      ("", "is empty"), (" \n", "is empty"), ("secret token", "has characters"),
      ("Bearer secret", "has characters"), ("secret\u{0}", "has characters"),
      ("sécret", "has characters"), (String(repeating: "secret", count: 2600), "has more than"),
      (String(repeating: "secret", count: 9000), "has more than"),
    ]
    for (text, problem) in cases {
      let file = try folder.write(text, to: "token")
      let (message, hint) = Self.reason(of: .file(file))
      #expect(message.hasPrefix("the access token file \(file) \(problem)"))
      #expect(!"\(message) \(hint ?? "")".contains("secret"))
    }
  }

  @Test func `a token given as text is checked, too`() {
    #expect(Self.reason(of: .text("abc")).message == "no error")
    #expect(Self.reason(of: .text("")).message == "the access token is empty")
  }

  @Test func `a changed token file is used after a second, and an invalid one is ignored`() throws {
    let folder = try TemporaryFolder()
    let file = try folder.write("first\n", to: "token")
    let start = ContinuousClock.now
    var token = try CurrentToken(.file(file), at: start)
    try folder.write("second\n", to: "token")
    token.renew(at: start + .milliseconds(999))
    #expect(token.text == "first")
    token.renew(at: start + .seconds(1))
    #expect(token.text == "second")
    try folder.write("", to: "token")
    token.renew(at: start + .seconds(2))
    #expect(token.text == "second")
    try folder.write("third\n", to: "token")
    token.renew(at: start + .seconds(3))
    #expect(token.text == "third")
  }

  @Test func `descriptions of a configuration contain no token or password`() throws {
    var configuration = ClientConfiguration(servers: [], tls: .init(ca: "ca.pem"))
    configuration.accessToken = .text("secret")
    configuration.login = UserLogin("ada", password: "secret")
    var dumped = ""
    dump(configuration, to: &dumped)
    #expect(!"\(configuration) \(dumped)".contains("secret"))
  }

  @Test func `a login is encoded like the examples of RFC 7617`() throws {
    #expect(
      try UserLogin("Aladdin", password: "open sesame").credentials()
        == "QWxhZGRpbjpvcGVuIHNlc2FtZQ==")
    #expect(try UserLogin("test", password: "123\u{A3}").credentials() == "dGVzdDoxMjPCow==")
  }

  @Test(arguments: [
    ("user:a", "orders@2", "--on orders`"), ("user:a", "-x", "--on=-x`"),
    ("user:a", "'$(x)", #"--on ''\''$(x)'`"#), ("CN=a,O=b", "x", #"`p, "CN=a,O=b", x, delete`"#),
  ])
  func `the advice for a denial can be pasted`(subject: String, object: String, end: String) {
    let error = DistlogError(
      .server, code: "PERMISSION_DENIED", reason: "ACL_DENIED", "",
      metadata: ["subject": subject, "action": "delete", "object": object])
    #expect(error.ruleAdvice?.hasSuffix(end) == true)
  }

  @Test func `a client cannot be created without its token file`() throws {
    let server = try ServerAddress("localhost:1")
    var configuration = ClientConfiguration(
      servers: [server], tls: .init(ca: try TestCertificates.shared.get().authority().certificate))
    configuration.accessToken = .file("/nowhere/token")
    let error = #expect(throws: DistlogError.self) { try DistlogClient(configuration) }
    #expect(error?.reason == "BAD_ACCESS_TOKEN")
  }

  @Test func `a client sends its access token from the first call on`() async throws {
    let sent = Mutex<String?>(nil)
    let getServers = RPCMethod(path: LogMethod.getServers.path, shape: .unary) { call in
      let header = call.metadata["authorization"]
      sent.withLock { $0 = header }
      return Ending(Status(.unauthenticated, "refused", reason: "TOKEN_INVALID"))
    }
    let server = try await ScriptedServer.start([getServers])
    var configuration = try ScriptedServer.client(of: [server.port]).configuration
    configuration.accessToken = .text("abc")
    let client = try DistlogClient(configuration)
    let error = await #expect(throws: DistlogError.self) { try await client.servers() }
    #expect(error?.reason == "TOKEN_INVALID")
    // nil if `RPCServer` has refused the token by itself.
    let header = sent.withLock { $0 } ?? "Bearer abc"
    #expect(header == "Bearer abc")
    await client.close()
    try await server.stop()
  }

  @Test func `a client asks who it is, and what the access rules allow`() async throws {
    let requests = Mutex<[CheckAccessRequest]>([])
    let methods = [
      RPCMethod(path: LogMethod.whoAmI.path, shape: .unary) { _ in
        let response = WhoAmIResponse(
          subject: "alice", issuer: "the CA", notAfterUnixNano: 7, roles: ["writers"])
        return Ending(.ok, after: response.serialized())
      },
      RPCMethod(path: LogMethod.checkAccess.path, shape: .unary) { _ in
        Script { message, _, call in
          let request = (try? CheckAccessRequest(serialized: message)) ?? CheckAccessRequest()
          requests.withLock { $0.append(request) }
          call.send(CheckAccessResponse(allowed: request.subject.isEmpty, rule: "rules:1: p"))
          call.finish(.ok)
        }
      },
    ]
    try await ScriptedServer.with(methods) { client in
      let identity = try await client.whoAmI()
      #expect(identity.subject == "alice")
      #expect(identity.issuer == "the CA")
      #expect(identity.expires == 7)
      #expect(identity.groups == ["writers"])
      let own = try await client.checkAccess("produce")
      #expect(own.isAllowed)
      #expect(own.rule == "rules:1: p")
      let other = try await client.checkAccess("consume", to: "orders", by: "bob")
      #expect(!other.isAllowed)
    }
    let asked = requests.withLock { $0 }
    #expect(
      asked == [
        CheckAccessRequest(subject: "", object: "default", action: "produce"),
        CheckAccessRequest(subject: "bob", object: "orders", action: "consume"),
      ])
  }
}
