import CommitLog
import NIOCore

/// The loads from the bucket that `PartitionSource` has started on one event loop. A load outlives its request and keeps
/// its result for the next one, so a client makes progress even if it never waits as long as the bucket takes.
final class BucketLoads {
  struct Place: Hashable {
    let log: UInt64
    let offset: UInt64
  }

  final class Load {
    /// Nil while it runs.
    fileprivate(set) var result: HeldValues?
    fileprivate var ended: NIODeadline = .distantFuture
    fileprivate var expiry: Scheduled<Void>?
  }

  /// For one client, running or ended. Each holds about 2 MiB at most.
  private static let maxLoads: Int = 16
  /// How long a result is kept: at least, and at most. A failure is kept for the shorter time.
  private static let lifetime: (least: TimeAmount, most: TimeAmount) = (.seconds(5), .seconds(60))

  /// The number of loads that have ended.
  private(set) var version: Int = 0
  /// Both by the client's name in UTF-8.
  private var loads: [[UInt8]: [Place: Load]] = [:]
  private var waiters: [[UInt8]: [ObjectIdentifier: any TailWaiter]] = [:]

  var isEmpty: Bool { loads.isEmpty }

  func load(at place: Place, of client: String) -> Load? { loads[Array(client.utf8)]?[place] }

  @discardableResult
  func remove(at place: Place, of client: String) -> Load? {
    let name: [UInt8] = Array(client.utf8)
    guard let load = loads[name]?.removeValue(forKey: place) else { return nil }
    if loads[name]?.isEmpty == true { loads[name] = nil }
    load.expiry.take()?.cancel()
    return load
  }

  /// Replaces any load at the same place. Returns false if the client has too many.
  func start(
    at place: Place, _ context: ReadContext, _ work: @escaping @Sendable (Reach) -> HeldValues
  )
    -> Bool
  {
    let (client, eventLoop): (String, any EventLoop) = (context.subject, context.loop.eventLoop)
    let name: [UInt8] = Array(client.utf8)
    remove(at: place, of: client)
    if let own = loads[name], own.count >= Self.maxLoads {
      let old: NIODeadline = .now() - Self.lifetime.least
      guard let unused = own.first(where: { $0.value.ended < old }) else { return false }
      remove(at: unused.key, of: client)
    }
    let new: Load = Load()
    loads[name, default: [:]][place] = new
    _ = context.loop.core.coldReads.runOnce(for: client, on: eventLoop) {
      work($0.reach)
    } then: { [self] (result: HeldValues) in
      if load(at: place, of: client) === new {
        (new.result, new.ended) = (result, NIODeadline.now())
        let kept: TimeAmount = result.failure == nil ? Self.lifetime.most : Self.lifetime.least
        new.expiry = eventLoop.assumeIsolated().scheduleTask(in: kept) {
          _ = self.remove(at: place, of: client)
        }
      }
      version += 1
      for waiter in (waiters.removeValue(forKey: name) ?? [:]).values { waiter.recordsCommitted() }
    }
    return true
  }

  /// Has `waiter` called once, when a load of the client ends.
  func wait(_ waiter: any TailWaiter, of client: String) {
    waiters[Array(client.utf8), default: [:]][ObjectIdentifier(waiter)] = waiter
  }

  func stopWaiting(_ waiter: any TailWaiter, of client: String) {
    let name: [UInt8] = Array(client.utf8)
    waiters[name]?[ObjectIdentifier(waiter)] = nil
    if waiters[name]?.isEmpty == true { waiters[name] = nil }
  }
}
