/// Memory shared by the HTTP/2 sessions of one event loop: stream states and large buffers.
/// Not Sendable: a pool and its sessions are used on one thread.
package final class HTTP2Pool {
  /// Largest buffer that an empty `ByteQueue` keeps for itself, in bytes.
  static let keptCapacity = 1 << 10
  /// Largest buffer that the pool keeps for reuse, in bytes.
  private static let largestSpare = 256 << 10
  private static let maxSpares = 8
  private static let maxFreeStreams = 1024
  private static let smallestBuffer = 256

  let smallBlocks = SmallBlocks()
  private var spares: [(base: UnsafeMutableRawPointer, capacity: Int)] = []
  private var freeStreams: UnsafeMutablePointer<StreamState>?
  private var freeStreamCount = 0

  package init() {}

  deinit {
    while let stream = freeStreams {
      freeStreams = stream.pointee.next
      stream.pointee.output.release(into: self)
      stream.deinitialize(count: 1)
      stream.deallocate()
    }
    for spare in spares { spare.base.deallocate() }
  }

  func take(atLeast length: Int) -> (base: UnsafeMutableRawPointer, capacity: Int) {
    if length > Self.keptCapacity, let found = spares.lastIndex(where: { $0.capacity >= length }) {
      return spares.remove(at: found)
    }
    let capacity = max(length, Self.smallestBuffer)
    return (.allocate(byteCount: capacity, alignment: 16), capacity)
  }

  func give(_ base: UnsafeMutableRawPointer, capacity: Int) {
    let isSpare = capacity > Self.keptCapacity && capacity <= Self.largestSpare
    if isSpare, spares.count < Self.maxSpares {
      spares.append((base, capacity))
    } else {
      base.deallocate()
    }
  }

  func takeStream(id: Int32) -> UnsafeMutablePointer<StreamState> {
    guard let stream = freeStreams else {
      let stream = UnsafeMutablePointer<StreamState>.allocate(capacity: 1)
      stream.initialize(to: StreamState(id: id))
      return stream
    }
    freeStreams = stream.pointee.next
    freeStreamCount -= 1
    let output = stream.pointee.output
    stream.pointee = StreamState(id: id)
    stream.pointee.output = output
    return stream
  }

  /// Returns the state of a closed stream to the pool. A small output buffer is kept with the state.
  func giveStream(_ stream: UnsafeMutablePointer<StreamState>) {
    stream.pointee.output.drop(stream.pointee.output.count)
    stream.pointee.output.shrinkIfEmpty(into: self)
    guard freeStreamCount < Self.maxFreeStreams else {
      stream.pointee.output.release(into: self)
      stream.deinitialize(count: 1)
      stream.deallocate()
      return
    }
    stream.pointee.next = freeStreams
    freeStreams = stream
    freeStreamCount += 1
  }
}
