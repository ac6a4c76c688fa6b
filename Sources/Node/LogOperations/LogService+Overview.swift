import ClusterProtocol
import CommitLog
package import GRPCWire
import GroupRunner
package import LogAPI
import LogGroup
import LogState
package import NIOCore
import Protobuf
import RPC
import Synchronization

/// A write of the Durable Streams protocol: it creates a log, appends to it, closes it, or several of these at once.
package struct StreamRequest {
  /// A valid name.
  package let log: String
  package var contentType = ""
  /// Creates the log with these settings.
  package var creates: LogConfig?
  package var closes = false
  package var producer: (id: String, epoch: UInt64, sequence: UInt64)?
  /// The header Stream-Seq; empty if there is none.
  package var order = ""

  package init(log: String) { self.log = log }

  /// The actions in the access rules that the request needs.
  package func actions(hasRecords: Bool) -> [String] { write.actions(hasRecords: hasRecords) }

  /// With empty settings if it creates a log.
  fileprivate var write: StreamWrite {
    var write = StreamWrite()
    write.contentType = MediaType.essence(of: contentType)
    write.creates = creates.map { _ in LogSettings() }
    write.closes = closes
    write.producer = producer.map { StreamProducer($0.id, epoch: $0.epoch, sequence: $0.sequence) }
    write.order = order
    return write
  }
}

/// What the HTTP port needs of the logs, except reads (`LogFollower`). Unless noted, the caller checks the access rules.
extension LogService {
  package var limits: ServiceLimits { core.limits }
  /// In nanoseconds since 1970.
  package var now: UInt64 { core.validator.clock() }

  /// Carries out a write. Call on one of the service's event loops; `done` is then called once, on the same event loop.
  /// - Parameters:
  ///   - values: where the records are in `body`. They must be within `limits`. The default log needs at least one.
  ///   - done: gets the offset after the records when they are committed.
  package func write(
    _ request: StreamRequest, _ values: [Range<Int>], of body: ByteBuffer, by subject: String,
    in span: HTTPSpan?, on eventLoop: any EventLoop,
    _ done: @escaping (Result<UInt64, Status>) -> Void
  ) {
    let loop = loop(on: eventLoop)
    let caller = SingleAppend(
      subject, isIdempotent: request.producer != nil || request.creates != nil
    ) {
      done($0.map { $0 + UInt64(values.count) })
    }
    var write = request.write
    do throws(Status) {
      write.creates = try request.creates?.settings(isNew: true, now: core.validator.clock())
    } catch {
      return done(.failure(error))
    }
    func append() {
      let refusal = body.withUnsafeReadableBytes { bytes in
        loop.append(
          values.map { UnsafeRawBufferPointer(rebasing: bytes[$0]) }, write, to: request.log,
          for: caller, span: span?.span)
      }
      if let refusal { caller.finish(.failure(refusal)) }
    }
    // A leader of an earlier version would ignore the conditions.
    var isSupported: Bool { core.runner.logs.featureLevel >= FeatureLevel.streams }
    if isSupported || LogName.isDefault(request.log) { return append() }
    loop.catchUp { [core] refusal in
      if isSupported { append() } else { done(.failure(refusal ?? core.needsStreamLevel)) }
    }
  }

  /// - Parameter permits: whether the current rules allow the client to delete the log.
  package func delete(
    _ log: String, by subject: String, permits: @escaping @Sendable () -> Bool
  ) async -> Status? {
    var message = DeleteLogRequest()
    message.name = log
    let request = message.serialized()
    let rights = CallRights(subject, .deleteLog, request) { _ in permits() }
    guard case .failure(let status) = await core.changeAnywhere(.deleteLog, request, by: rights)
    else { return nil }
    return status
  }

  package func cluster() async -> Result<(StatusResponse, GetServersResponse), Status> {
    await core.clusterStatus(GetStatusRequest()).map { ($0, core.servers(includeLearners: true)) }
  }

  /// A page of the logs that `permits` accepts, as this server knows them, each with its first cursors.
  package func logs(
    _ request: ListLogsRequest, cursors limit: Int, for subject: String,
    on eventLoop: any EventLoop, permits: @escaping @Sendable (_ log: String) -> Bool
  ) async -> Result<(logs: ListLogsResponse, cursors: [[CursorInfo]]), Status> {
    let isCancelled = CancelFlag()
    let listed: Result<ListLogsResponse, Status> = await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        _ = core.coldReads.run(for: subject, on: eventLoop) { [core] _ in
          isCancelled.value.load(ordering: .relaxed)
            ? .failure(.deadlineExceeded)
            : Result { () throws(Status) in try core.listLogs(request, permits: permits) }
        } then: {
          continuation.resume(returning: $0)
        }
      }
    } onCancel: {
      isCancelled.value.store(true, ordering: .relaxed)
    }
    guard !Task.isCancelled else { return .failure(.deadlineExceeded) }
    guard case .success(let page) = listed else { return listed.map { ($0, []) } }
    let table = core.runner.logs.named
    let logs = page.logs.map { (name: $0.name, named: table[$0.name]) }
    // A log that was deleted meanwhile gets an id without cursors.
    let ids = logs.map { $0.named?.id ?? (LogName.isDefault($0.name) ? 0 : .max) }
    let cursors = zip(logs, await core.runner.cursors(of: ids, limit: limit)).map { log, states in
      states.map { core.describe($0, of: log.name, log.named) }
    }
    return .success((page, cursors))
  }
}

/// Tells a queued read that its client has left.
private final class CancelFlag: Sendable {
  let value = Atomic(false)
}
