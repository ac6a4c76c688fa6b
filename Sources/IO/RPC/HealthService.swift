import GRPCWire
import NIOCore
import Protobuf
import Synchronization

/// The grpc.health.v1 service: reports each service's health to probes and load balancers. The service name "" stands
/// for the whole server.
package final class HealthService: Sendable {
  package enum Health: Sendable { case serving, notServing }

  private struct Table {
    var health = WireMap<Health>([("", .serving)])
    var watchers: [UInt64: NIOLoopBound<WatchHandler>] = [:]
    var nextWatcher: UInt64 = 0
    var endsWatches: Bool = false
  }

  private let table = Mutex(Table())

  package init() {}

  /// Sets the health of a service and, if it has changed, notifies its watchers. Safe to call from any thread.
  package func set(_ service: String, _ health: Health) {
    let watchers = table.withLock { table -> [NIOLoopBound<WatchHandler>] in
      guard table.health[service] != health else { return [] }
      table.health[service] = health
      return Array(table.watchers.values)
    }
    for watcher in watchers {
      watcher.eventLoop.execute { watcher.value.notify() }
    }
  }

  /// Ends all Watch calls, later ones too, as they would otherwise delay the server's graceful shutdown.
  package func endWatches() {
    table.withLock { $0.endsWatches = true }
    for watcher in table.withLock({ Array($0.watchers.values) }) {
      watcher.eventLoop.execute { watcher.value.end() }
    }
  }

  package var methods: [RPCMethod] {
    HealthMethod.allCases.map { method in
      // 1 KiB is enough: a request contains only a service name.
      RPCMethod(path: method.rawValue, shape: method.shape, maxMessageBytes: 1 << 10) { _ in
        switch method {
        case .check: CheckHandler(self)
        case .watch: WatchHandler(self)
        }
      }
    }
  }

  fileprivate var endsWatches: Bool { table.withLock { $0.endsWatches } }

  fileprivate func status(of service: String) -> HealthCheckResponse.ServingStatus? {
    table.withLock { $0.health[service] }.map { $0 == .serving ? .serving : .notServing }
  }

  fileprivate func watch(_ watcher: NIOLoopBound<WatchHandler>) -> UInt64 {
    table.withLock { table in
      table.nextWatcher += 1
      table.watchers[table.nextWatcher] = watcher
      return table.nextWatcher
    }
  }

  fileprivate func unwatch(_ id: UInt64) {
    _ = table.withLock { $0.watchers.removeValue(forKey: id) }
  }
}

private func parse(_ message: UnsafeRawBufferPointer) -> String? {
  // The details of the decoding error are omitted: a health probe needs only INVALID_ARGUMENT.
  (try? HealthCheckRequest(reading: message))?.service
}

private let malformed = Status(.invalidArgument, "the request is not a valid HealthCheckRequest")

/// Handles Check. An unknown service gets NOT_FOUND.
private final class CheckHandler: ServerCallHandler {
  private let service: HealthService

  init(_ service: HealthService) { self.service = service }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    guard let name = parse(message) else { return call.finish(malformed) }
    guard let status = service.status(of: name) else {
      return call.finish(Status(.notFound, "unknown service \"\(name)\""))
    }
    call.send(HealthCheckResponse(status: status))
    call.finish()
  }
}

/// Handles Watch: sends the current health, then each change. An unknown service gets SERVICE_UNKNOWN.
private final class WatchHandler: ServerCallHandler {
  private let service: HealthService
  private var name: String?
  private var call: ServerCall?
  private var id: UInt64?
  private var lastSent: HealthCheckResponse.ServingStatus?

  init(_ service: HealthService) { self.service = service }

  func receive(_ message: UnsafeRawBufferPointer, on call: ServerCall) {
    guard let name = parse(message) else { return call.finish(malformed) }
    self.name = name
    self.call = call
    id = service.watch(NIOLoopBound(self, eventLoop: call.eventLoop))
    notify()
    if service.endsWatches { end() }
  }

  /// Sends the current health if it has changed since the last update. Waits until the client has read that update, so
  /// that it then gets only the latest health.
  func notify() {
    guard let call, let name, call.bufferedBytes == 0 else { return }
    let status = service.status(of: name) ?? .serviceUnknown
    guard status != lastSent else { return }
    lastSent = status
    call.send(HealthCheckResponse(status: status))
  }

  func end() {
    guard let call else { return }
    ended(.stopping, on: call)
    call.finish(.stopping)
  }

  func readyToSend(on call: ServerCall) { notify() }

  func ended(_ reason: CallEnd, on call: ServerCall) {
    self.call = nil
    if let id { service.unwatch(id) }
  }
}
