import CNghttp2
import Glibc

/// The allocator of nghttp2: keeps small blocks that were freed, in one list for each size. nghttp2 allocates several
/// for each call, and the thread cache of glibc holds too few for hundreds of calls at a time. Used on one thread.
struct SmallBlocks: ~Copyable {
  private static var step: Int { 16 }
  private static var sizes: Int { 32 }
  private static var maxKeptBytes: Int { 512 << 10 }

  /// Slot `n` begins the list of blocks with at least `n` steps; each block begins with the address of the next. Slot 0 is
  /// the number of bytes in all lists.
  private let slots = UnsafeMutablePointer<Int>.allocate(capacity: sizes + 1)

  init() { slots.initialize(repeating: 0, count: Self.sizes + 1) }

  deinit {
    for size in 1...Self.sizes {
      while slots[size] != 0 { free(Self.take(size * Self.step, slots)) }
    }
    slots.deallocate()
  }

  var keptBytes: Int { slots[0] }

  var functions: nghttp2_mem {
    nghttp2_mem(
      mem_user_data: slots,
      malloc: { SmallBlocks.take($0, $1) },
      free: { SmallBlocks.give($0, $1) },
      calloc: { count, size, slots in
        let (bytes, overflow) = count.multipliedReportingOverflow(by: size)
        return overflow ? nil : SmallBlocks.take(bytes, slots).flatMap { memset($0, 0, bytes) }
      },
      realloc: { block, bytes, _ in realloc(block, bytes) })
  }

  private static func take(_ bytes: Int, _ user: UnsafeMutableRawPointer?)
    -> UnsafeMutableRawPointer?
  {
    // `give` must not take a larger block for one of the last list, where no request of its size would fetch it.
    guard bytes <= sizes * step else { return malloc(max(bytes, (sizes + 1) * step)) }
    guard bytes > 0, let slots = user?.assumingMemoryBound(to: Int.self)
    else { return malloc(bytes) }
    let size = (bytes + step - 1) / step
    guard let block = UnsafeMutableRawPointer(bitPattern: slots[size]) else {
      return malloc(size * step)
    }
    slots[size] = block.load(as: Int.self)
    slots[0] -= size * step
    return block
  }

  private static func give(_ block: UnsafeMutableRawPointer?, _ user: UnsafeMutableRawPointer?) {
    guard let block, let slots = user?.assumingMemoryBound(to: Int.self) else { return }
    let size = malloc_usable_size(block) / step
    guard (1...sizes).contains(size), slots[0] + size * step <= maxKeptBytes else {
      return free(block)
    }
    block.storeBytes(of: slots[size], as: Int.self)
    slots[size] = Int(bitPattern: block)
    slots[0] += size * step
  }
}
