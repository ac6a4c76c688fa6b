import ReplicaAccess
import LogOperations
import LogState
import NIOCore
import RPC
import Synchronization
import TLS

/// The connections of one event loop.
final class PortLoop {
  let eventLoop: any EventLoop
  let configuration: KafkaServer.Configuration
  let log: PortLog
  /// Shared by all loops: a producer's connections may be on any.
  let awaitedOffsets: AwaitedOffsets
  let turns: LoopTurns
  /// Space for decrypted data.
  let scratch = UnsafeMutableRawBufferPointer.allocate(
    byteCount: 2 * TLSSession.maxRecordBytes, alignment: 16)
  private(set) var tls: TLSContext?
  /// Nil until a client connects after the log was opened.
  private(set) var routes: KafkaRoutes?
  private var connections: [ObjectIdentifier: KafkaConnection] = [:]
  /// Set when the server begins to stop.
  private var drained: EventLoopPromise<Void>?
  private var ticks: Scheduled<Void>?

  init(
    _ eventLoop: any EventLoop, _ configuration: KafkaServer.Configuration, _ tls: TLSContext?,
    _ log: PortLog, _ awaitedOffsets: AwaitedOffsets
  ) {
    self.eventLoop = eventLoop
    self.configuration = configuration
    self.tls = tls
    self.log = log
    self.awaitedOffsets = awaitedOffsets
    turns = LoopTurns(eventLoop)
  }

  deinit { scratch.deallocate() }

  /// Registers a new connection, or closes it so that its client tries another server.
  func add(_ connection: KafkaConnection) {
    guard drained == nil, case .success(let service) = configuration.slot.current else {
      return connection.close(nil)
    }
    if routes == nil { routes = KafkaRoutes(KafkaLoop(service.loop(on: eventLoop), configuration)) }
    if connections.count >= configuration.connectionsPerLoop {
      let victim = replaceable() ?? connection
      victim.close(
        CloseReason(.tooMany, "there are too many connections (limits.kafkaConnections)"))
      if victim === connection { return }
    }
    connections[ObjectIdentifier(connection)] = connection
    log.connections.add(1, ordering: .relaxed)
    tickSoon()
  }

  /// The connection to close for a new one: the least active of the caller that has the most.
  private func replaceable() -> KafkaConnection? {
    // A sample finds a caller with many connections, and keeps the cost of each new one low.
    let sample = Array(connections.values.prefix(512))
    // Anybody can open connections from many addresses. They must not displace those of known clients.
    let unknown = sample.filter { !$0.isEstablished }
    let callers = Dictionary(grouping: unknown.count > sample.count / 8 ? unknown : sample) {
      Array($0.callerName.utf8)
    }
    let largest = callers.values.max { $0.count < $1.count } ?? []
    return (largest.count > 1 ? largest : unknown).min { $0.lastActive < $1.lastActive }
  }

  func remove(_ connection: KafkaConnection) {
    guard connections.removeValue(forKey: ObjectIdentifier(connection)) != nil else { return }
    log.connections.subtract(1, ordering: .relaxed)
    if connections.isEmpty { drained?.succeed() }
  }

  func replaceTLS(_ context: TLSContext) {
    tls = context
    checkConnections()
  }

  func checkConnections() {
    let now = NIODeadline.now()
    for connection in Array(connections.values) { connection.check(at: now) }
  }

  /// Lets a new leader find the producers that may have got stuck before its term.
  func inheritTransactions() {
    guard let runner = routes?.loop.core.runner, case let status = runner.status, status.isReady
    else { return }
    let logs = runner.logs
    awaitedOffsets.inherit(
      from: logs.named.transactions, applied: logs.index, term: status.term,
      committed: status.commitIndex, at: .now())
  }

  private func tickSoon() {
    guard ticks == nil, !connections.isEmpty else { return }
    ticks = eventLoop.assumeIsolated().scheduleTask(in: .seconds(1)) {
      self.ticks = nil
      self.inheritTransactions()
      self.checkConnections()
      self.tickSoon()
    }
  }

  func drain(within timeout: TimeAmount) -> EventLoopFuture<Void> {
    let promise = drained ?? eventLoop.makePromise(of: Void.self)
    drained = promise
    let timer = eventLoop.assumeIsolated().scheduleTask(in: timeout) {
      for connection in Array(self.connections.values) { connection.close(nil) }
    }
    for connection in Array(connections.values) { connection.drain() }
    if connections.isEmpty { promise.succeed() }
    return promise.futureResult.always { _ in timer.cancel() }
  }
}
