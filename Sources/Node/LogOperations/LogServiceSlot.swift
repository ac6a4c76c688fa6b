package import GRPCWire
package import LogAPI
package import RPC
import GroupRunner
import Synchronization

/// Holds the log service, which exists only once this server has opened its log. Until then, calls fail with NOT_READY.
package final class LogServiceSlot: Sendable {
  private let service = AtomicLazyReference<LogService>()

  package init() {}

  /// The service or, until this server has opened its log, the status that refuses all calls.
  package var current: Result<LogService, Status> {
    service.load().map { .success($0) } ?? .failure(.notReady)
  }

  /// Sets the service. May be called only once.
  package func fill(_ service: LogService) { _ = self.service.storeIfNil(service) }

  /// The methods to register with the RPC server.
  /// - Parameter refusal: returns the access check for calls to a method; see `RPCMethod.refusal`.
  package func methods(
    refusal: (LogMethod) -> @Sendable (ServerCall) -> Status?
  ) -> [RPCMethod] {
    LogMethod.allCases.filter { !$0.isAboutAccess }.map { method in
      let refusal = refusal(method)
      return RPCMethod(
        path: method.path, shape: method.shape,
        maxMessageBytes: [.produce, .produceStream, .produceAll].contains(method) ? nil : 64 << 10,
        refusal: { refusal($0).map(method.refusing) }
      ) { [self] call in
        guard let service = service.load() else {
          return RejectedCall(method.refusing(.notReady), call)
        }
        return service.start(method, call)
      }
    }
  }
}
