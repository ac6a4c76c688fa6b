import CommitLog
import ReplicaAccess
import NIOCore
package import Serving

/// For whom a read runs, and on which event loop.
package struct ReadContext {
  package let loop: ServiceLoop
  /// The client's name in the access rules.
  package let subject: String
  let address: String
  /// Which logs the client may consume by the current rules. The front end checks the logs that a request names.
  package var rights: () -> ObjectRights = { .all }
  package var mayReadCursors: (_ log: String) -> Bool = { _ in true }
  /// Runs work that many reads start at the same moment, when it is the client's turn.
  package var runFairly: (@escaping () -> Void) -> Void = { $0() }
  /// False for a read of the server itself, which has no spans, and keeps no log from expiring.
  var isForClient: Bool = true

  var tracer: Tracer? { isForClient ? loop.core.tracer : nil }

  package init(_ loop: ServiceLoop, subject: String, address: String) {
    self.loop = loop
    self.subject = subject
    self.address = address
  }

  /// The step that runs `work` on `thread`, and then `rest` on the event loop.
  package func step<Value: ReadResult>(
    on thread: ReaderThread, _ work: @escaping @Sendable (ReaderThread.Attempt) -> Value,
    then rest: @escaping (Value) throws(OperationError) -> ReadStep
  ) -> ReadStep {
    .later { resume in
      thread.run(for: subject, on: loop.eventLoop, work) { value in
        resume { () throws(OperationError) in try rest(value) }
      }
    }
  }

  /// The work that loads what a read would have blocked for.
  func loading(
    _ cursor: LogCursor, of log: LogHandle, limit: UInt64, maxBytes: Int,
    taking filter: BatchFilter? = nil
  ) -> @Sendable (Reach) -> HeldValues {
    return { [storage = loop.core.runner.log] reach in
      LogReader(log: storage, reach: reach).prepare(
        cursor, of: log.parts, limit: limit, maxBytes: maxBytes, taking: filter)
    }
  }

  /// The step after a read that would have blocked. Decoded records stay in the cache while the session resumes.
  /// - Parameters:
  ///   - ifEvicted: is called instead of waiting for the bucket.
  ///   - keep: gets the argument for the next read.
  func prepare(
    _ load: @escaping @Sendable (Reach) -> HeldValues, ifEvicted: (() -> Void)? = nil,
    keep: @escaping (PreparedRead?) -> Void
  ) -> ReadStep {
    let waits: Bool = ifEvicted == nil
    return .later { resume in
      loop.core.coldReads.run(for: subject, on: loop.eventLoop) { attempt -> HeldValues in
        attempt.isFinal = !waits
        return load(attempt.reach)
      } then: { (decoded: HeldValues) in
        withExtendedLifetime(decoded) {
          resume { () throws(OperationError) -> ReadStep in
            keep(decoded.prepared)
            guard let failure = decoded.failure else { return .more }
            guard let ifEvicted else { throw loop.core.failure(of: failure) }
            ifEvicted()
            return .more
          }
        }
      }
    }
  }

  /// The step that awaits `work`, and then runs `rest` on the event loop.
  func step<Value: Sendable>(
    awaiting work: @escaping @Sendable () async -> Value,
    then rest: @escaping (Value) throws(OperationError) -> ReadStep
  ) -> ReadStep {
    .later { resume in
      loop.eventLoop.makeFutureWithTask(work).assumeIsolated().whenSuccess { value in
        resume { () throws(OperationError) in try rest(value) }
      }
      return nil
    }
  }

  package func deliveryTracer(of log: @autoclosure () -> String) -> DeliveryTracer? {
    DeliveryTracer(tracer, of: log(), to: subject, at: address)
  }
}
