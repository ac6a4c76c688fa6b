import AccessControl
import LogAPI
import Testing

@testable import AccessGate

@Suite struct MethodRuleTests {
  /// The methods that every client may call.
  private static let free: Set<LogMethod> = [.getServers, .watchServers, .whoAmI, .checkAccess]

  @Test func `methods that not every client may call need an action that access rules can name`() {
    for method in LogMethod.allCases {
      guard let name = method.action else {
        #expect(Self.free.contains(method))
        continue
      }
      #expect(Action(rawValue: name) != nil, "\(method.path) needs \"\(name)\"")
    }
  }

  @Test func `a denial names no log exactly if its action is about the cluster`() {
    for action in Action.allCases {
      let report = ErrorReport.aclDenied(subject: "a", action: action.rawValue, object: "x")
      #expect(
        report.metadata.contains { $0 == ("object", "*") } == action.isAboutCluster, "\(action)")
    }
  }

  @Test func `a caller may call exactly the methods that the access rules permit`() throws {
    let policy = try Policy(
      parsing: "p, writer, *, produce\np, reader, default, consume\n", file: "policy.csv")
    let expected: [String: Set<LogMethod>] = [
      "writer": Self.free.union([
        .produce, .produceStream, .produceAll, .initProducer, .runSchedule,
      ]),
      "reader": Self.free.union([
        .consume, .consumeStream, .findOffset, .checksum, .getLatest, .getJob, .listJobs,
        .listJobErrors,
      ]),
      "": Self.free,
    ]
    for (subject, allowed) in expected {
      let caller = Caller(subject: subject, issuer: "", notAfter: .max, credential: .none)
      let rights = CallerRights(AccessGate(Authorizer(policy))) { .success(caller) }
      for method in LogMethod.allCases {
        for _ in 0..<2 {
          let refusal = rights.refusal(of: RequiredAction(of: method))
          #expect((refusal == nil) == allowed.contains(method), "\(subject) \(method)")
        }
      }
    }
  }
}
