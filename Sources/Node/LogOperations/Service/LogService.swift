import Indexing
import ReplicaAccess
package import NIOCore

/// The operations on logs that a server offers to the front ends of all protocols.
package final class LogService: Sendable {
  package let core: LogServiceCore
  /// The service's state, one object for each event loop that serves connections.
  package let loops: [ServiceLoop]
  /// Those of `loops`, which are slow to retain because they have weak references.
  private let waiters: [LogWaiters]
  private let onCommit: [Call]

  /// An array would wrap a bare function in two more.
  private struct Call { let run: @Sendable () -> Void }

  /// - Parameter eventLoops: the event loops that serve connections.
  package init(_ core: LogServiceCore, on eventLoops: [any EventLoop]) {
    self.core = core
    loops = eventLoops.map { ServiceLoop($0, core) }
    waiters = loops.map { $0.logWaiters }
    onCommit = core.features.compactMap { $0.onCommit.map(Call.init) }
  }

  /// Wakes the consumers that wait for any entry. Call on the thread that applies entries, after `logsChanged`.
  package func committed() {
    for call in onCommit { call.run() }
    for ofLoop in waiters { ofLoop.committed() }
    core.sourceWatch.committed()
  }

  /// Wakes the consumers that wait for records of the logs with these ids; nil: of any. Call on the same thread.
  package func logsChanged(_ logs: [UInt64]?) {
    for ofLoop in waiters { ofLoop.changed(logs) }
    core.sourceWatch.changed(logs)
    core.indexes.noteChanges(of: logs)
  }

  /// Sends the new list of servers to the clients that watch it. Any thread.
  package func serversChanged() {
    for feature in core.features { feature.serversChanged(in: core) }
    for loop in loops { loop.eventLoop.execute { loop.serversChanged() } }
  }

  /// Ends the open streams. Requests that were accepted before still get their responses. Any thread.
  package func drain() {
    for feature in core.features { feature.drain() }
    for loop in loops { loop.eventLoop.execute { loop.drain() } }
  }

  package func loop(on eventLoop: any EventLoop) -> ServiceLoop {
    guard let loop = loops.first(where: { $0.eventLoop === eventLoop }) else {
      preconditionFailure("a connection runs on an event loop without a ServiceLoop")
    }
    return loop
  }
}
