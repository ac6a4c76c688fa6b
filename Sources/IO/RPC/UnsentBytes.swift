import GRPCWire
import NIOCore

/// Messages that wait for a stream, in arrays that they share with their sender.
struct UnsentBytes {
  /// So much stays in the CPU's cache until it is encrypted.
  static let pieceBytes: Int = 64 << 10

  private var parts: CircularBuffer<ArraySlice<UInt8>>?
  private(set) var count: Int = 0

  var isEmpty: Bool { count == 0 }

  /// Adds one message, with its prefix.
  mutating func add(_ head: UnsafeRawBufferPointer, _ rest: ArraySlice<UInt8>) {
    var first = [UInt8](repeating: 0, count: MessagePrefix.size)
    MessagePrefix.write(length: head.count + rest.count, to: &first)
    first += head
    // Most calls never get here, and even an empty buffer allocates.
    if parts == nil { parts = CircularBuffer() }
    parts?.append(first[...])
    parts?.append(rest)
    count += first.count + rest.count
  }

  /// Removes the oldest bytes, as many as fit in `target`. Returns their number.
  mutating func move(to target: UnsafeMutableRawBufferPointer) -> Int {
    var used = 0
    while used < target.count, let part = parts?.popFirst() {
      let taken = part.prefix(target.count - used)
      taken.withUnsafeBytes {
        UnsafeMutableRawBufferPointer(rebasing: target[used...]).copyMemory(from: $0)
      }
      used += taken.count
      if taken.count < part.count { parts?.prepend(part[taken.endIndex...]) }
    }
    count -= used
    return used
  }
}
