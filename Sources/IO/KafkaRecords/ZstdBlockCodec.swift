import CZstd
import CommitLog
import Synchronization

/// Compresses each block of a pack as one Zstandard frame.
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
  private static let maxIdleContexts: Int = 8

  private let idle: Mutex<[Context]> = Mutex([])

  package init() {}

  package func compress(_ bytes: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer)
    -> Int?
  {
    size {
      ZSTD_compressCCtx(
        $0.compression, target.baseAddress, target.count, bytes.baseAddress, bytes.count, Self.level
      )
    }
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

  /// Nil if the call fails.
  private func size(from call: (Context) -> Int) -> Int? {
    let context: Context = idle.withLock { $0.popLast() } ?? Context()
    let result: Int = withExtendedLifetime(context) { call(context) }
    idle.withLock { if $0.count < Self.maxIdleContexts { $0.append(context) } }
    return ZSTD_isError(result) == 0 ? result : nil
  }
}
