import CZstd
package import CommitLog
import Synchronization

/// Compresses each block of a pack as one Zstandard frame, or as several after a table.
///
/// The table is a skippable frame (RFC 8878 section 3.1.2), so any decoder takes the whole block. It has three numbers of four
/// bytes for each frame: the low bits of its first offset (0 for the first frame), its uncompressed size, and where it ends.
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
  private static let tableMagic: Int = 0x184D_2A51
  private static let maxIdleContexts: Int = 8

  private let idle: Mutex<[Context]> = Mutex([])

  package init() {}

  package func compress(
    _ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer, cuts: [FrameStart]
  ) -> Int? {
    guard !cuts.isEmpty else { return compress(bytes[...], into: target[...]) }
    var end: Int = 8 + 12 * (1 + cuts.count)
    var table: [Int] = [Self.tableMagic, end - 8]
    let starts: [FrameStart] = [(0, 0)] + cuts
    for (start, next) in zip(starts, cuts.map { $0.position } + [bytes.count]) {
      guard end < target.count,
        let count = compress(bytes[start.position..<next], into: target[end...])
      else { return nil }
      end += count
      table += [Int(truncatingIfNeeded: start.offset), next - start.position, end]
    }
    table.map { UInt32(truncatingIfNeeded: $0).littleEndian }.withUnsafeBytes {
      target.copyMemory(from: $0)
    }
    return end
  }

  package func frame(with offset: UInt64, after start: UnsafeRawBufferPointer) -> BlockFrame? {
    func number(at byte: Int) -> Int {
      Int(UInt32(littleEndian: start.loadUnaligned(fromByteOffset: byte, as: UInt32.self)))
    }
    guard start.count >= 20, number(at: 0) == Self.tableMagic, case let end = 8 + number(at: 4),
      end <= start.count
    else { return nil }
    var (row, begin): (Int, Int) = (8, end)
    // The offsets of a block are near each other, so their low bits tell which one is later.
    while row + 24 <= end,
      Int32(truncatingIfNeeded: offset &- UInt64(number(at: row + 12))) >= 0
    {
      (row, begin) = (row + 12, number(at: row + 8))
    }
    return begin < number(at: row + 8) ? (begin..<number(at: row + 8), number(at: row + 4)) : nil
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
