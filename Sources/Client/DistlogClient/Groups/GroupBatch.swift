internal import LogAPI
internal import Protobuf

/// A ReadGroupResponse whose records are located and sorted into slots, but not decoded.
final class GroupBatch: Sendable {
  struct Entry {
    let slot: UInt32
    /// An index of `logs`.
    let log: Int
    let position: UInt64
    let bytes: Range<Int>
  }

  static let maxSlots = 1024

  /// The response without its records.
  let summary: ReadGroupResponse
  let logs: [String]
  let entries: [Entry]
  /// For each slot of the request, the indices of its entries.
  let entriesBySlot: [[Int]]
  private let message: [UInt8]

  /// Throws unless the response fits the request: a wrong position would be committed.
  init(_ message: [UInt8], answering request: ReadGroupRequest) throws(DistlogError) {
    var parser = Parser()
    do throws(ProtobufError) {
      try message.span.bytes.withUnsafeBytes { bytes throws(ProtobufError) in try parser.read(bytes)
      }
    } catch {
      throw .malformedResponse(ReadGroupResponse.descriptorName, error)
    }
    var places = [Int?](repeating: nil, count: Int(request.slots.max() ?? 0) + 1)
    for (place, slot) in request.slots.enumerated() { places[Int(slot)] = place }
    var bySlot = [[Int]](repeating: [], count: request.slots.count)
    var next = request.positions
    for (index, entry) in parser.entries.enumerated() {
      guard entry.slot < places.count, let place = places[Int(entry.slot)],
        entry.position >= next[place], entry.position < .max
      else { throw .unexpectedResponse("a record that is out of order, or of another slot") }
      next[place] = entry.position + 1
      bySlot[place].append(index)
    }
    guard next.elementsEqual(parser.summary.positions, by: <=) else {
      throw .unexpectedResponse("positions that do not fit the slots of the request")
    }
    self.message = message
    (summary, logs, entries, entriesBySlot) = (parser.summary, parser.logs, parser.entries, bySlot)
  }

  func withRecord<Value>(
    _ entry: Entry, _ body: (borrowing RecordView) throws(DistlogError) -> Value
  ) throws(DistlogError) -> Value {
    let message = message
    return try message.span.bytes.withUnsafeBytes { bytes throws(DistlogError) in
      let view: RecordView
      do throws(ProtobufError) {
        view = try RecordView(UnsafeRawBufferPointer(rebasing: bytes[entry.bytes]))
      } catch {
        throw .malformedResponse("log.v1.Record", error)
      }
      return try body(view)
    }
  }

  private struct Parser {
    var summary = ReadGroupResponse()
    var logs: [String] = []
    var entries: [Entry] = []

    mutating func read(_ message: UnsafeRawBufferPointer) throws(ProtobufError) {
      var reader = WireReader(message)
      while let tag = try reader.next() {
        switch tag {
        case .length(1): try read(records: reader.content(), in: message)
        case .varint(2), .length(2): try reader.varints(tag, appendingTo: &summary.positions)
        case .varint(3): summary.shouldCommit = try reader.bool()
        case .varint(4): summary.endPosition = try reader.varint()
        case .length(5): try reader.message(appendingTo: &summary.losses)
        case .varint(6): summary.closed = try reader.bool()
        default: try reader.skip(tag)
        }
      }
    }

    private mutating func read(
      records: UnsafeRawBufferPointer, in message: UnsafeRawBufferPointer
    ) throws(ProtobufError) {
      var reader = WireReader(records)
      var fields = GroupRecords()
      var ranges: [Range<Int>] = []
      while let tag = try reader.next() {
        switch tag {
        case .length(1): fields.log = try reader.string(field: 1)
        case .varint(2), .length(2): try reader.varints(tag, appendingTo: &fields.slots)
        case .varint(3), .length(3): try reader.varints(tag, appendingTo: &fields.positions)
        case .length(8):
          let record = try reader.content()
          let start = Int(bitPattern: record.baseAddress) - Int(bitPattern: message.baseAddress)
          ranges.append(start..<start + record.count)
        default: try reader.skip(tag)
        }
      }
      guard fields.slots.count == ranges.count, fields.positions.count == ranges.count else {
        throw .truncated
      }
      for (index, bytes) in ranges.enumerated() {
        entries.append(
          Entry(
            slot: fields.slots[index], log: logs.count, position: fields.positions[index],
            bytes: bytes))
      }
      logs.append(LogName.meant(by: fields.log))
    }
  }
}
