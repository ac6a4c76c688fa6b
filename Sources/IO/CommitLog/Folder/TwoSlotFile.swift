/// A small file with two slots that are written alternately, so that a torn write leaves one of them valid.
/// Little-endian; a slot starts at bytes 0 and 4096.
///
///     byte  size  field
///        0     4  magic
///        4     4  CRC-32C over the rest of the slot
///        8     2  format
///       10     2  flags
///       12     4  a number, defined by the file
///       16     8  sequence number; the slot with the higher one is current
///       24        numbers, 8 bytes each; the format defines how many
package struct TwoSlotFile<File: DiskFile>: Sendable {
  static var slotDistance: UInt64 { 4096 }

  let file: File
  private let magic: UInt32
  /// Size of a slot in bytes in each format, starting with format 1. New slots are written in the last format.
  private let slotBytes: [Int]
  private var sequence: UInt64 = 0
  /// Number of the current slot, 0 or 1.
  private var slot: UInt64 = 0
  /// Whether the current slot was written and may not be durable yet.
  var isSlotUnsynced = false

  package init(_ file: File, magic: UInt32, slotBytes: [Int]) {
    self.file = file
    self.magic = magic
    self.slotBytes = slotBytes
  }

  /// Writes `content` to the older slot, without a sync. Until the next sync, further writes go to the same slot, so
  /// that a power failure cannot damage both.
  mutating func write(_ content: SlotContent) throws(CommitLogError) {
    sequence += 1
    if !isSlotUnsynced { slot = 1 - slot }
    isSlotUnsynced = true
    var covered = LittleEndianWriter()
    covered.add(UInt16(slotBytes.count))
    covered.add(content.flags)
    covered.add(content.count)
    covered.add(sequence)
    for number in content.numbers { covered.add(number) }
    var start = LittleEndianWriter()
    start.add(magic)
    start.add(CRC32C.checksum(covered.bytes))
    try file.write(start.bytes + covered.bytes, at: slot * Self.slotDistance)
  }

  /// Writes `content` to one slot and syncs the file.
  package mutating func writeSynced(_ content: SlotContent) throws(CommitLogError) {
    try write(content)
    try file.sync()
    isSlotUnsynced = false
  }

  /// Reads both slots.
  ///
  /// - Parameter decode: returns nil if a number is out of range.
  /// - Returns: the contents of the newer valid slot, and the errors of invalid slots.
  package mutating func read<Value>(
    _ decode: (SlotContent) throws(CommitLogError) -> Value?
  ) -> (newest: Value?, flaws: [CommitLogError]) {
    var newest: Value?
    var flaws: [CommitLogError] = []
    for slot in 0..<2 as Range<UInt64> {
      do throws(CommitLogError) {
        let (content, sequence) = try read(slot)
        guard let value = try decode(content), sequence < CountLimit.end else {
          throw damaged(slot, "a number in a slot is out of range")
        }
        if sequence >= self.sequence {
          (self.sequence, self.slot, newest) = (sequence, slot, value)
        }
      } catch {
        flaws.append(error)
      }
    }
    return (newest, flaws)
  }

  private func read(
    _ slot: UInt64
  ) throws(CommitLogError) -> (content: SlotContent, sequence: UInt64) {
    let position = slot * Self.slotDistance
    var bytes = try file.readBytes(slotBytes[0], at: position)
    let length = slotBytes[min(max(1, Int(bytes[8])), slotBytes.count) - 1]
    if length > bytes.count { bytes = try file.readBytes(length, at: position) }
    var reader = LittleEndianReader(bytes[...])
    guard reader.number(UInt32.self) == magic,
      reader.number(UInt32.self) == CRC32C.checksum(Array(bytes[8...]))
    else { throw damaged(slot, "the checksum of a slot is wrong") }
    let format = Int(reader.number(UInt16.self))
    guard (1...slotBytes.count).contains(format) else {
      throw .unsupportedFormat(file: file.path, found: format, supported: slotBytes.count)
    }
    let (flags, count) = (reader.number(UInt16.self), reader.number(UInt32.self))
    let sequence: UInt64 = reader.number()
    let numbers = (0..<(length - 24) / 8).map { _ in reader.number(UInt64.self) }
    return ((flags, count, numbers), sequence)
  }

  /// Position of the first unexpected byte: a non-zero one between the slots, or any after them; nil if there is none.
  func strayByte() throws(CommitLogError) -> UInt64? {
    let size = try file.size()
    let bytes = try file.readBytes(Int(min(size, 2 * Self.slotDistance)), at: 0)
    for (place, byte) in bytes.enumerated()
    where byte != 0 && place % Int(Self.slotDistance) >= slotBytes[slotBytes.count - 1] {
      return UInt64(place)
    }
    let end = Self.slotDistance + UInt64(slotBytes[slotBytes.count - 1])
    return size > end ? end : nil
  }

  private func damaged(_ slot: UInt64, _ what: String) -> CommitLogError {
    .corrupt(file: file.path, position: slot * Self.slotDistance, offset: 0, what: what)
  }
}

/// The contents of a slot in a `TwoSlotFile`. Their meaning depends on the file.
package typealias SlotContent = (flags: UInt16, count: UInt32, numbers: [UInt64])
