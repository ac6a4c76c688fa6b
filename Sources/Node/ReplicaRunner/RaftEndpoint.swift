package import ClusterProtocol
import CommitLog
import ReplicaAccess
import Raft
package import GRPCWire
import NIOCore
package import RPC
import Synchronization
import TLS

/// The gRPC service raft.v1, through which the servers of the cluster call each other.
package final class RaftEndpoint: Sendable {
  private let runner = Mutex<ReplicaRunner?>(nil)
  private let greeter: Mutex<Greeter?> = .init(nil)
  /// The runner that reports this server's status. Unlike `runner`, it stays set while the server is stopping.
  private let reporter = Mutex<ReplicaRunner?>(nil)
  /// Addresses of servers that called before `runner` was set, or that seek a member of another cluster here, and when each did so last.
  private let callers = Mutex<[PeerAddress: NIODeadline]>([:])
  private let calls: Mutex<[ObjectIdentifier: OpenStream]> = .init([:])
  private let isPeer: @Sendable (ServerConnectionInfo) -> Bool
  private let peerName: @Sendable (ServerConnectionInfo) -> String?
  private let permits: @Sendable (_ subject: String, _ action: String, _ log: String) -> Bool
  private let services = Mutex<Services?>(nil)

  /// A bare function would grow with each `withLock`: see scripts/check/thunks.py.
  private struct Greeter { let answer: @Sendable (Introduction) -> Introduction }

  /// A stream of Raft messages or append requests from another server.
  private struct OpenStream: @unchecked Sendable {
    let eventLoop: any EventLoop
    /// Called on `eventLoop` only.
    let drain: () -> Void
  }

  /// What only the leader can do for other servers.
  package struct Services: Sendable {
    /// Runs a call that another server has passed on for a client, if that client may make it.
    let run: @Sendable (ForwardedCall) async -> Result<[UInt8], Status>
    /// Carries out a server's request about its own membership. Returns nil on success.
    let join: @Sendable (JoinRequest) async -> Status?

    package init(
      run: @escaping @Sendable (ForwardedCall) async -> Result<[UInt8], Status>,
      join: @escaping @Sendable (JoinRequest) async -> Status?
    ) {
      self.run = run
      self.join = join
    }
  }

  /// - Parameters:
  ///   - isPeer: returns whether the client of a connection is a server of this cluster.
  ///   - peerName: returns the name in that client's certificate; nil stands for the common name.
  ///   - permits: returns whether the access rules allow a client of another server an action on a log.
  package init(
    isPeer: @escaping @Sendable (ServerConnectionInfo) -> Bool,
    peerName: (@Sendable (ServerConnectionInfo) -> String?)? = nil,
    permits: @escaping @Sendable (_ subject: String, _ action: String, _ log: String) -> Bool
  ) {
    self.isPeer = isPeer
    self.peerName = peerName ?? { $0.identity?.commonName }
    self.permits = permits
  }

  /// Sets the runner that gets all messages from now on. If it is nil, messages are refused.
  package func attach(_ runner: ReplicaRunner?) {
    self.runner.withLock { $0 = runner }
    if runner != nil { reporter.withLock { $0 = runner } }
  }

  /// Sets the function that responds when another server introduces itself.
  package func introduce(by answer: @escaping @Sendable (Introduction) -> Introduction) {
    greeter.withLock { $0 = Greeter(answer: answer) }
  }

  /// Sets what this server does for others while it leads.
  package func offer(_ services: Services) { self.services.withLock { $0 = services } }

  /// Ends the message streams from other servers, which would otherwise stay open. Any thread.
  package func drain() {
    attach(nil)
    endStreams()
  }

  private func endStreams() {
    let open = calls.withLock { calls in
      defer { calls.removeAll() }
      return calls.values
    }
    for stream in open { stream.eventLoop.execute { stream.drain() } }
  }

  /// - Parameter drain: ends the call when this server stops.
  func opened(_ call: ServerCall, drain: @escaping () -> Void) {
    let (id, stream) = (ObjectIdentifier(call), OpenStream(eventLoop: call.eventLoop, drain: drain))
    calls.withLock { $0[id] = stream }
    // Another thread may have run `drain` since this call was admitted.
    if runner.withLock({ $0 == nil }) { endStreams() }
  }

  func closed(_ call: ServerCall) {
    let id = ObjectIdentifier(call)
    calls.withLock { _ = $0.removeValue(forKey: id) }
  }

  /// The methods to register with the RPC server.
  package var methods: [RPCMethod] {
    [
      // Enough for the largest log entry that a client can create.
      method(.deliver, maxBytes: 16 << 20) { [self] call in
        admit(call) { DeliverCall($0, $1, call, self) }
      },
      // 4 MiB and the rest of one iteration's requests. Small records take more room here than in a client's message.
      method(.append, maxBytes: 32 << 20) { [self] call in
        admit(call) { [permits] runner, _ in
          ForwardedAppendsCall(runner, call, self, permits)
        }
      },
      method(.call, maxBytes: 5 << 20) { [self] call in
        // The other server times its client's call, and knows whether that is meant to wait.
        call.waitsOnPurpose = true
        return services.withLock { $0 }.map { services in
          admit(call) { runner, _ in
            AsyncCall(
              UnknownOutcomeStatuses(atDeadline: .lostLeader, whenStopping: .lostLeader),
              serialized: { request in
                await AsyncCall.answer(request) { (call: ForwardedCall) in
                  await Self.answer(call, runner, services)
                }
              })
          }
        }
      },
      method(.join) { [self] call in
        let name = peerName(call.connection)
        return services.withLock { $0 }.map { services in
          AsyncCall { [self] (request: JoinRequest) -> Result<JoinResponse, Status> in
            // A server that has lost its disk still has the name and the certificate of the old member.
            if let server = request.server, server.name != name,
              let refusal = nameRefusal(name, of: server.id)
            {
              return .failure(refusal)
            }
            return await services.join(request).map { .failure($0) } ?? .success(JoinResponse())
          }
        }
      },
      method(.meet, maxBytes: 64 << 10) { [self] _ in
        greeter.withLock { $0 }.map { greeter in
          UnaryCall<Introduction, Introduction> { .success(greeter.answer($0)) }
        }
      },
      method(.report) { [self] _ in
        reporter.withLock { $0 }.map { (runner) -> any ServerCallHandler in
          AsyncCall { (request: ReportRequest) -> Result<ServerReport, Status> in
            if request.awaitedIndex > 0 {
              return .success(await runner.report(awaiting: request.awaitedIndex))
            }
            var report: ServerReport = await runner.reportWithBucket()
            report.revocations = runner.revocations.withLock { $0.text(for: request) }
            return .success(report)
          }
        }
      },
      method(.fetch) { [self] _ in
        runner.withLock { $0 }.map { runner in
          AsyncCall { (request: FetchRequest) in
            await request.onlyLive ? runner.livePieces(request) : runner.frames(request)
          }
        }
      },
      method(.state) { [self] _ in runner.withLock { $0 }.map { StateCall($0) } },
    ]
  }

  private static func answer(_ call: ForwardedCall, _ runner: ReplicaRunner, _ services: Services)
    async
    -> Result<ForwardedResponse, Status>
  {
    switch call.method {
    case ReplicaRunner.repeatDeletionsMethod: return runner.repeatDeletions(call.request)
    case ReplicaRunner.testEntryMethod: return await runner.appendTestEntryForOtherServer()
    default: return await services.run(call).map { ForwardedResponse($0) }
    }
  }

  /// - Parameter start: creates the handler of a call, or returns nil if this server is not ready for such calls.
  private func method(
    _ method: RaftMethod, maxBytes: Int = 4 << 10,
    _ start: @escaping @Sendable (ServerCall) -> (any ServerCallHandler)?
  ) -> RPCMethod {
    RPCMethod(
      path: method.path, shape: method.shape, maxMessageBytes: maxBytes, refusal: nonMemberRefusal
    ) { call in start(call) ?? RejectedCall(.notReady, call) }
  }

  /// Addresses of servers that called before this one was ready. They may be missing in this server's own data.
  package var earlyCallers: [PeerAddress] { callers.withLock { Array($0.keys) } }

  /// Those of `earlyCallers` that still call this server. Members of a cluster do so at least once a second.
  package var presentCallers: [PeerAddress] {
    callers.withLock { callers in
      callers.filter { $0.value + .seconds(3) > .now() }.map(\.key)
    }
  }

  private func note(_ address: PeerAddress) {
    callers.withLock { callers in
      if callers.count < 16 || callers[address] != nil { callers[address] = .now() }
    }
  }

  @Sendable private func nonMemberRefusal(_ call: ServerCall) -> Status? {
    guard !isPeer(call.connection) else { return nil }
    return Status(
      reason: .aclDenied,
      "the certificate name \"\(peerName(call.connection) ?? "")\" is not in tls.peerNames, or the certificate is for clients only",
      metadata: [("action", "peer")])
  }

  /// Handles a call with `start` if its metadata names this server's cluster and log, and a sender that may call it.
  private func admit(
    _ call: ServerCall, _ start: (ReplicaRunner, PeerHello) -> any ServerCallHandler
  ) -> any ServerCallHandler {
    guard let hello = PeerHello(call.metadata) else {
      return RejectedCall(
        Status(
          .invalidArgument, "the stream's distlog-* metadata lacks an id, or an id is invalid"),
        call)
    }
    guard let runner = runner.withLock({ $0 }) else {
      if let address = PeerAddress(hello.address) { note(address) }
      return RejectedCall(.notReady, call)
    }
    let level = runner.status.featureLevel
    if let refusal = hello.refusal(by: runner.identity, featureLevel: level) {
      if refusal.errorInfo()?.reason == .clusterMismatch, hello.to != runner.id,
        let address = PeerAddress(hello.address)
      {
        note(address)
      }
      if refusal.errorInfo()?.reason == .featureLevel, hello.featureLevel < FeatureLevel.floor {
        runner.notice(
          .warning(
            "another server's version is too old to work with this one: \(PeerHello.upgradeAdvice)",
            fields: ["server": hello.address]))
      }
      return RejectedCall(refusal, call)
    }
    if let refusal = nameRefusal(peerName(call.connection), of: hello.from) {
      return RejectedCall(refusal, call)
    }
    return start(runner, hello)
  }

  /// Refuses a server that uses the certificate of another member. Returns nil if it does not.
  private func nameRefusal(_ name: String?, of node: NodeID?) -> Status? {
    let members = runner.withLock { $0 }?.status.members ?? []
    guard let name, let member = members.first(where: { $0.name == name }), member.id != node else {
      return nil
    }
    return Status(
      reason: .aclDenied,
      "the caller uses the certificate of \(name), which is another server: give it a certificate of its own",
      metadata: [("action", "peer")])
  }
}

extension Status {
  package static let notReady = Status(
    reason: .notReady, "this server is starting or stopping, or has not joined a cluster yet",
    retryAfter: .milliseconds(200))
}
