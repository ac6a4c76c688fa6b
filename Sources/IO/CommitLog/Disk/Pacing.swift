/// Lets a thread pause within long work, through all layers down to the socket.
package enum Pacing {
  /// Optimized code of Swift 6.3 crashes if a task-local value is a bare function.
  private struct Pause: Sendable { let rest: @Sendable () -> Void }

  private static let sliceBytes: Int = 64 << 10
  private static let pause: TaskLocal<Pause?> = TaskLocal(wrappedValue: nil)

  package static func run(_ work: () -> Void, resting rest: @escaping @Sendable () -> Void) {
    pause.withValue(Pause(rest: rest), operation: work)
  }

  /// May sleep within `run`, and does nothing elsewhere. The caller must hold no lock.
  package static func rest() { pause.get()?.rest() }

  /// Rests before each slice.
  package static func forEachSlice(of bytes: [UInt8], _ body: (UnsafeRawBufferPointer) -> Void) {
    bytes.withUnsafeBytes { (all: UnsafeRawBufferPointer) in
      for start in stride(from: 0, to: all.count, by: sliceBytes) {
        rest()
        body(UnsafeRawBufferPointer(rebasing: all[start..<min(all.count, start + sliceBytes)]))
      }
    }
  }

  static func checksum(_ bytes: [UInt8]) -> UInt32 {
    var sum: UInt32 = 0
    forEachSlice(of: bytes) { sum = CRC32C.checksum($0, continuing: sum) }
    return sum
  }
}
