package import AccessGate
package import ClusterProtocol
import GRPCFrontend
package import GRPCWire
import LogAPI
package import LogOperations
package import RPC

/// The gRPC handlers of the service `log.v1.Users`.
package struct UserService: Sendable {
  private let gate: AccessGate

  package init(_ gate: AccessGate) { self.gate = gate }

  /// The port checks only who calls. The operations check the rights.
  package func methods(of slot: LogServiceSlot) -> [RPCMethod] {
    UserMethod.allCases.map { (method: UserMethod) -> RPCMethod in
      RPCMethod(
        path: method.path, shape: .unary, maxMessageBytes: UserOperations.maxBytes,
        refusal: gate.refusal(of: .whoAmI)
      ) { call in
        guard case .success(let service) = slot.current else {
          return RejectedCall(Status(OperationError.notReady), call)
        }
        if let refusal = service.core.refusal(ofMemberCall: call) {
          return RejectedCall(refusal, call)
        }
        let requests: UserRequests = requests(
          of: call.subject, at: call.connection.remoteAddress, service.core,
          isValid: call.authorization?.laterCheck(of: LogMethod.whoAmI.path))
        return AsyncCall(
          method.isChange ? .ofChange : nil,
          serialized: { request in
            do throws(OperationError) {
              return .success(try await requests.run(method, request))
            } catch { return .failure(Status(error)) }
          })
      }
    }
  }

  /// Runs a call that another server has forwarded for its client. Returns nil if it is for another service.
  package func run(_ call: ForwardedCall, on core: LogServiceCore) async -> Result<[UInt8], Status>?
  {
    do {
      return try await requests(of: call.subject, at: nil, core).run(call).map { .success($0) }
    } catch {
      return .failure(Status(error))
    }
  }

  /// - Parameter isValid: whether the caller's token or password is still accepted.
  private func requests(
    of subject: String, at peer: String?, _ core: LogServiceCore,
    isValid: (@Sendable (String?) -> Bool)? = nil
  )
    -> UserRequests
  {
    let caller = Requester(subject, at: peer, mayForward: peer != nil) { [gate] in
      isValid?(nil) != false && gate.permits(subject, action: $0, on: $1)
    }
    return UserRequests(on: core, gate, by: caller)
  }
}
