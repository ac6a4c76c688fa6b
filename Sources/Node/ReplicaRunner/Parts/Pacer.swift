import Glibc
import Raft

/// Cuts one job into slices, with pauses between them while entries arrive. Writes would queue behind a job that takes a core
/// or the disk for half a second. Belongs to one thread. Times are in nanoseconds.
final class Pacer {
  private static let slice: UInt64 = 2_000_000
  private static let pauseFactor: UInt64 = 12
  private static let maxPause: UInt64 = 60_000_000
  /// Retention and checkpoints wait for the same thread.
  private static let maxRested: UInt64 = 10_000_000_000

  private(set) var rested: UInt64 = 0
  private let nextIndex: () -> UInt64
  private var seenIndex: UInt64
  private var sliceBegan: Instant = ReplicaRunner.now()

  init(nextIndex: @escaping () -> UInt64) { (self.nextIndex, seenIndex) = (nextIndex, nextIndex()) }

  func rest() {
    let worked: UInt64 = ReplicaRunner.now().since(sliceBegan)
    guard worked >= Self.slice, rested < Self.maxRested else { return }
    if case let index = nextIndex(), exchange(&seenIndex, with: index) != index {
      let pause: UInt64 = min(Self.pauseFactor * worked, Self.maxPause)
      usleep(UInt32(pause / 1_000))
      rested += pause
    }
    sliceBegan = ReplicaRunner.now()
  }
}
