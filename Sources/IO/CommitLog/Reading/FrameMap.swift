/// A sparse map of the records in a verified frame, with a checksum for each block of records. With the map, one record
/// of a large batch can be read and verified without the rest of the batch.
struct FrameMap {
  /// Consecutive records of a frame. A block ends where the next one starts.
  struct Block: Equatable {
    /// Number of the block's first record, counted from the start of the frame.
    var record: UInt32
    /// Position of the block in the frame's body, in bytes.
    var byte: UInt32
    /// CRC-32C of the block.
    var checksum: UInt32
  }

  /// Minimum size of a block in bytes. The record that reaches it ends the block. A frame's last block may be smaller.
  static let blockBytes = 4 << 10
  /// Frames with a smaller body, in bytes, get no map and are read whole.
  static let smallestBody = 16 << 10

  let header: FrameHeader
  private(set) var blocks: [Block] = []

  /// Parses the records of a frame with a verified checksum. Returns nil if the body is not a list of records.
  init?(_ header: FrameHeader, _ body: UnsafeRawBufferPointer) {
    self.header = header
    blocks.reserveCapacity(body.count / FrameMap.blockBytes + 1)
    var block = Block(record: 0, byte: 0, checksum: 0)
    var byte = 0
    for record in 1...max(1, header.recordCount) {
      guard let end = RecordFormat.end(ofRecordAt: byte, in: body) else { return nil }
      byte = end
      guard byte - Int(block.byte) >= FrameMap.blockBytes || record == header.recordCount
      else { continue }
      let bytes = UnsafeRawBufferPointer(rebasing: body[Int(block.byte)..<byte])
      block.checksum = CRC32C.checksum(bytes)
      blocks.append(block)
      block = Block(record: record, byte: UInt32(byte), checksum: 0)
    }
    guard byte == body.count else { return nil }
  }

  /// Number of the block that contains the record number `record`.
  func block(ofRecord record: UInt32) -> Int {
    var low = 0
    var high = blocks.count
    while low < high {
      let middle = (low + high) / 2
      if blocks[middle].record <= record { low = middle + 1 } else { high = middle }
    }
    return max(0, low - 1)
  }

  /// The byte range of `block` in the frame's body.
  func bytes(of block: Int) -> Range<Int> {
    let next = block + 1
    let end = next < blocks.count ? Int(blocks[next].byte) : header.recordBytes
    return Int(blocks[block].byte)..<end
  }

  /// The blocks that contain `records` records or `maxBytes` bytes, whichever is less, from the record number `record`
  /// on. Returns nil if these are several blocks with more than `limit` bytes in total.
  func blocks(
    from record: UInt32, records: Int, maxBytes: Int, limit: Int
  ) -> Range<Int>? {
    let first = block(ofRecord: record)
    let start = bytes(of: first)
    var end = first + 1
    while end < blocks.count, Int(blocks[end].record) - Int(record) < records,
      Int(blocks[end].byte) - start.upperBound < maxBytes
    {
      end += 1
      guard bytes(of: end - 1).upperBound - start.lowerBound <= limit else { return nil }
    }
    return first..<end
  }

  /// Whether the bytes `part`, read from the blocks `range`, still have the checksums in this map.
  func matches(_ part: UnsafeRawBufferPointer, _ range: Range<Int>) -> Bool {
    let start = Int(blocks[range.lowerBound].byte)
    return range.allSatisfy { number in
      let bytes = bytes(of: number)
      let own = part[bytes.lowerBound - start..<bytes.upperBound - start]
      return CRC32C.checksum(UnsafeRawBufferPointer(rebasing: own)) == blocks[number].checksum
    }
  }
}

/// A cache of the record maps of recently used frames.
struct FrameMaps {
  struct Key: Hashable {
    /// First index of the frame's segment.
    var segment: UInt64
    var position: UInt64
  }

  /// Maximum number of blocks in all maps together. They take 1.5 MiB of memory, and cover 512 MiB of frames.
  static let maxBlocks = 128 << 10

  private var maps: [Key: FrameMap] = [:]
  /// Keys in the order of insertion, oldest first.
  private var order: [Key] = []
  private(set) var blockCount = 0

  var isEmpty: Bool { maps.isEmpty }
  var count: Int { maps.count }

  subscript(key: Key) -> FrameMap? { maps[key] }

  mutating func insert(_ map: FrameMap, _ key: Key) {
    // A frame changes only if the log's end is truncated, which clears this cache. An existing map is therefore valid.
    guard maps[key] == nil else { return }
    if blockCount + map.blocks.count > FrameMaps.maxBlocks {
      // Remove a quarter of the maps at once, so that `order` is not shifted for each new map.
      let oldest = order.prefix(max(1, order.count / 4))
      for key in oldest { forget(key) }
      order.removeFirst(oldest.count)
    }
    maps[key] = map
    order.append(key)
    blockCount += map.blocks.count
  }

  mutating func remove(_ key: Key) {
    guard maps[key] != nil else { return }
    forget(key)
    order.removeAll { $0 == key }
  }

  mutating func removeAll() {
    maps.removeAll()
    order.removeAll()
    blockCount = 0
  }

  private mutating func forget(_ key: Key) {
    guard let old = maps.removeValue(forKey: key) else { return }
    blockCount -= old.blocks.count
  }
}
