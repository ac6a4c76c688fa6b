import Synchronization

/// The true simulated time in nanoseconds, shared by all nodes.
final class SimulatedClock: Sendable {
  private let time = Atomic<UInt64>(0)

  func set(_ nanoseconds: UInt64) { time.store(nanoseconds, ordering: .relaxed) }

  var now: UInt64 { time.load(ordering: .relaxed) }
}

/// The wall clock of a simulated machine, which can drift and jump.
final class WallClock: Sendable {
  /// What the clock shows at the start of a run: a day in 2026, in nanoseconds since 1970.
  static let start: Int64 = 1_790_000_000_000_000_000

  private let time: SimulatedClock
  private let offset = Atomic<Int64>(0)
  private let drift = Atomic<Int64>(0)

  init(_ time: SimulatedClock) { self.time = time }

  /// Sets the clock's offset from true time in nanoseconds.
  func jump(to offset: Int64) { self.offset.store(offset, ordering: .relaxed) }

  /// Sets the nanoseconds that the clock gains per millisecond.
  func run(with drift: Int64) { self.drift.store(drift, ordering: .relaxed) }

  var now: UInt64 {
    let time = Int64(time.now)
    let gained = time / 1_000_000 * drift.load(ordering: .relaxed)
    return UInt64(Self.start + time + gained + offset.load(ordering: .relaxed))
  }
}
