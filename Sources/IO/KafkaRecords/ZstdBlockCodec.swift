import CZstd
package import CommitLog
import Synchronization

/// Compresses each block of a pack as one Zstandard frame, or as several after a table.
///
/// The table is a skippable frame (RFC 8878 section 3.1.2), so any decoder takes the whole block. Its numbers have four bytes:
/// the uncompressed size of a frame, where each frame begins, and where the last one ends.
package final class ZstdBlockCodec: BlockCodec {
  /// The library's working memory, which is costly to set up for each block.
  private final class Context: @unchecked Sendable {
    // Sendable: `idle` hands it to one thread at a time.
    let compression: OpaquePointer
    let decompression: OpaquePointer

    init() {
      // As for any other allocation. A failed `decompress` would count as damage.
      guard let first = ZSTD_createCCtx(), let second = ZSTD_createDCtx() else {
        preconditionFailure("out of memory for a zstd context")
      }
      compression = first
      decompression = second
    }

    deinit {
      ZSTD_freeCCtx(compression)
      ZSTD_freeDCtx(decompression)
    }
  }

  private static let level: Int32 = 1
  private static let tableMagic: Int = 0x184D_2A50
  private static let maxIdleContexts: Int = 8

  private let idle: Mutex<[Context]> = Mutex([])

  package init() {}

  package func compress(
    _ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer, frameBytes: Int
  ) -> Int? {
    guard bytes.count > frameBytes else { return compress(bytes[...], into: target[...]) }
    let starts: [Int] = Array(stride(from: 0, to: bytes.count, by: frameBytes))
    var end: Int = 4 * (4 + starts.count)
    var table: [Int] = [Self.tableMagic, end - 8, frameBytes, end]
    for start in starts {
      guard end < target.count,
        let count = compress(bytes[start...].prefix(frameBytes), into: target[end...])
      else { return nil }
      end += count
      table.append(end)
    }
    table.map { UInt32($0).littleEndian }.withUnsafeBytes { target.copyMemory(from: $0) }
    return end
  }

  package func frames(with wanted: Range<Int>, after start: UnsafeRawBufferPointer) -> BlockFrames?
  {
    func number(_ place: Int) -> Int? {
      guard place < start.count / 4 else { return nil }
      return Int(
        UInt32(littleEndian: start.loadUnaligned(fromByteOffset: 4 * place, as: UInt32.self)))
    }
    guard number(0) == Self.tableMagic, let size = number(2), size > 0 else { return nil }
    let (first, end): (Int, Int) = (wanted.lowerBound / size, (wanted.upperBound + size - 1) / size)
    guard let low = number(3 + first), let high = number(3 + end), low < high else { return nil }
    return (low..<high, first * size..<end * size)
  }

  package func decompress(
    _ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer
  ) -> Bool {
    let count: Int? = size {
      ZSTD_decompressDCtx(
        $0.decompression, target.baseAddress, target.count, bytes.baseAddress, bytes.count)
    }
    return count == target.count
  }

  private func compress(
    _ bytes: Slice<UnsafeRawBufferPointer>, into target: Slice<UnsafeMutableRawBufferPointer>
  ) -> Int? {
    size {
      ZSTD_compressCCtx(
        $0.compression, UnsafeMutableRawBufferPointer(rebasing: target).baseAddress, target.count,
        UnsafeRawBufferPointer(rebasing: bytes).baseAddress, bytes.count, Self.level)
    }
  }

  /// Nil if the call fails.
  private func size(from call: (Context) -> Int) -> Int? {
    let context: Context = idle.withLock { $0.popLast() } ?? Context()
    let result: Int = withExtendedLifetime(context) { call(context) }
    idle.withLock { if $0.count < Self.maxIdleContexts { $0.append(context) } }
    return ZSTD_isError(result) == 0 ? result : nil
  }
}
