import Synchronization

/// Holds the log service, which exists only once this server has opened its log. Until then, calls fail with NOT_READY.
package final class LogServiceSlot: Sendable {
  private let service = AtomicLazyReference<LogService>()

  package init() {}

  /// The service or, until this server has opened its log, the error that refuses all calls.
  package var current: Result<LogService, OperationError> {
    service.load().map { .success($0) } ?? .failure(.notReady)
  }

  /// Sets the service. May be called only once.
  package func fill(_ service: LogService) { _ = self.service.storeIfNil(service) }
}
