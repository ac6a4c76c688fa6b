import NIOCore
import Synchronization

/// The chunks that were scanned in the last seconds, so that a group's members share one scan. Any thread.
///
/// It has two generations. The older one is dropped when the younger one is full or has reached its age.
final class SharedChunks: Sendable {
  struct Key: Hashable {
    let group: UInt64
    /// A reset changes what counts as lost.
    let startedAsOf: UInt64
  }

  private static let generationBytes = 16 << 20
  private static let generationAge = TimeAmount.seconds(1)
  /// In one generation. Bounds the search.
  private static let maxChunksOfGroup = 256

  private struct State {
    var young: [Key: [SlotChunk]] = [:]
    var old: [Key: [SlotChunk]] = [:]
    var youngBytes = 0
    var isAging = false

    mutating func age() { (old, young, youngBytes) = (young, [:], 0) }
  }

  private let state = Mutex(State())

  /// The newest chunk that covers a position.
  func chunk(at position: UInt64, of key: Key) -> SlotChunk? {
    state.withLock {
      Self.find(position, in: $0.young[key]) ?? Self.find(position, in: $0.old[key])
    }
  }

  private static func find(_ position: UInt64, in chunks: [SlotChunk]?) -> SlotChunk? {
    guard let chunks else { return nil }
    return chunks.indices.last { chunks[$0].positions.contains(position) }.map { chunks[$0] }
  }

  /// - Parameter eventLoop: runs the timer that frees the chunk.
  func add(_ chunk: SlotChunk, of key: Key, on eventLoop: any EventLoop) {
    let wasAging = state.withLock { state in
      if state.youngBytes >= Self.generationBytes { state.age() }
      if state.young[key]?.count == Self.maxChunksOfGroup {
        state.young[key]?.removeFirst(Self.maxChunksOfGroup / 2)
      }
      state.young[key, default: []].append(chunk)
      state.youngBytes += chunk.memoryBytes
      return exchange(&state.isAging, with: true)
    }
    if !wasAging { ageLater(on: eventLoop) }
  }

  private func ageLater(on eventLoop: any EventLoop) {
    eventLoop.scheduleTask(in: Self.generationAge) { [self] in
      let hasChunks = state.withLock { state in
        state.age()
        state.isAging = !state.old.isEmpty
        return state.isAging
      }
      if hasChunks { ageLater(on: eventLoop) }
    }
  }
}
