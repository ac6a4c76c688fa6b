import CommitLog
import Protobuf

/// The unit in which an index file is read and verified: sorted rows, grouped by their hash.
///
///     page:  CRC-32C of the rest (4), size of the groups, groups, zeros
///     group: hash (8), size of the rows, rows
///     row:   offset, entry, length; unless the length is 0, position, place in the part, and CRC-32C (4)
///
/// Numbers without a size are varints. A row's offset and entry count from those of the row before it in its group.
enum IndexPage {
  static let size: Int = 4096

  /// Fills one page after the other.
  final class Encoder {
    /// The checksum, the sizes of the groups and of the last group, that group's hash, and one row.
    private static let mostOverhead: Int = 4 + 2 + 2 + 8 + (10 + 10 + 5 + 5 + 5 + 4)

    private var groups: WireWriter = WireWriter()
    private var rows: WireWriter = WireWriter()
    private var last: IndexRow?

    var isEmpty: Bool { last == nil }
    /// Whether another row may not fit, with a group of its own.
    var isFull: Bool { groups.count + rows.count + 10 + Self.mostOverhead > IndexPage.size }

    func add(_ row: IndexRow) {
      var base: (offset: UInt64, entry: UInt64) = (0, 0)
      if let last {
        if last.hash == row.hash { base = (last.offset, last.address.entry) } else { endGroup() }
      }
      rows.rawVarint(row.offset - base.offset)
      rows.rawVarint(row.address.entry &- base.entry)
      rows.rawVarint(UInt64(row.address.length))
      if row.address.length > 0 {
        rows.rawVarint(UInt64(row.address.position))
        rows.rawVarint(UInt64(row.address.inPart))
        withUnsafeBytes(of: row.address.checksum.littleEndian) { rows.raw($0) }
      }
      last = row
    }

    /// Appends the page to `output`, and begins the next one.
    /// - Parameter seed: differs for each page of each file, so that misplaced bytes are noticed.
    func finish(seed: UInt32, into output: inout [UInt8]) {
      endGroup()
      let start: Int = output.count
      output += [0, 0, 0, 0]
      rows.rawVarint(UInt64(groups.count))
      rows.withUnsafeBytes { output.append(contentsOf: $0) }
      groups.withUnsafeBytes { output.append(contentsOf: $0) }
      output.append(contentsOf: repeatElement(0, count: start + IndexPage.size - output.count))
      output.withUnsafeMutableBytes { bytes in
        let sum: UInt32 = CRC32C.checksum(
          UnsafeRawBufferPointer(rebasing: bytes[(start + 4)...]), continuing: seed)
        bytes.storeBytes(of: sum.littleEndian, toByteOffset: start, as: UInt32.self)
      }
      groups.removeAll()
      rows.removeAll()
      last = nil
    }

    private func endGroup() {
      guard let hash = last?.hash else { return }
      withUnsafeBytes(of: hash.littleEndian) { groups.raw($0) }
      groups.rawVarint(UInt64(rows.count))
      rows.withUnsafeBytes { groups.raw($0) }
      rows.removeAll()
    }
  }

  /// Passes the rows of a page to `body`. Returns false if the page is damaged.
  /// - Parameter wanted: only rows with this hash; nil for all.
  static func decode(
    _ page: UnsafeRawBufferPointer, seed: UInt32, only wanted: UInt64?, _ body: (IndexRow) -> Void
  ) -> Bool {
    let sum: UInt32 = CRC32C.checksum(
      UnsafeRawBufferPointer(rebasing: page[4...]), continuing: seed)
    var whole: WireReader = WireReader(page)
    do throws(ProtobufError) {
      guard try whole.fixed32() == sum else { return false }
      var groups: WireReader = WireReader(try whole.content())
      while !groups.isAtEnd {
        let hash: UInt64 = try groups.fixed64()
        let rows: UnsafeRawBufferPointer = try groups.content()
        if hash > wanted ?? .max { break }
        if hash == wanted ?? hash { try decode(rows, of: hash, body) }
      }
      return true
    } catch {
      return false
    }
  }

  private static func decode(
    _ bytes: UnsafeRawBufferPointer, of hash: UInt64, _ body: (IndexRow) -> Void
  ) throws(ProtobufError) {
    var rows: WireReader = WireReader(bytes)
    var (offset, entry): (UInt64, UInt64) = (0, 0)
    while !rows.isAtEnd {
      offset &+= try rows.varint()
      entry &+= try rows.varint()
      var address: RecordAddress = RecordAddress(entry: entry)
      address.length = try rows.uint32()
      if address.length > 0 {
        address.position = try rows.uint32()
        address.inPart = try rows.uint32()
        address.checksum = try rows.fixed32()
      }
      body(IndexRow(hash: hash, offset: offset, address: address))
    }
  }
}
