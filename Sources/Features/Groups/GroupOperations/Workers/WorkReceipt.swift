import CommitLog
import LogAPI
import LogState
import Protobuf

/// What any server needs to turn the results of a batch into a commit. The worker carries it from one request to the next.
/// It has no signature: the leader checks the member, the epochs and the positions as those of any commit.
package struct WorkReceipt: Equatable, Sendable {
  /// Invariant: from <= each of `records`, which ascend, < end. With from == end, the slot is idle (see `IdleSlots`).
  struct Slot: Equatable, Sendable {
    let number: UInt32
    let epoch: UInt64
    /// The committed position.
    let from: UInt64
    /// The positions of the slot's records in the batch.
    var records: [UInt64] = []
    /// The position once they are all handled.
    var end: UInt64
  }

  /// More than the largest receipt has.
  package static let maxBytes: Int = 48 << 10
  private static let version: UInt64 = 1

  let member: UInt64
  /// When the batch was handed out, in milliseconds since 1970.
  let issuedMs: UInt64
  /// Whether the positions are places in the queue of redriven letters.
  var isRedriven: Bool = false
  /// Whether the batch is one record, against which the worker's death would count.
  var isAttempt: Bool = false
  var slots: [Slot] = []

  package var bytes: [UInt8] {
    var writer = WireWriter(capacity: 2_048)
    for value in [Self.version, member, issuedMs, isRedriven ? 1 : 0, isAttempt ? 1 : 0] {
      writer.rawVarint(value)
    }
    for slot in slots {
      writer.rawVarint(UInt64(slot.number))
      writer.rawVarint(slot.epoch)
      writer.rawVarint(slot.from)
      writer.rawVarint(UInt64(slot.records.count))
      var next: UInt64 = slot.from
      for position in slot.records {
        writer.rawVarint(position - next)
        next = position + 1
      }
      writer.rawVarint(slot.end - next)
    }
    return writer.withUnsafeBytes(Self.checksum) + writer.bytes()
  }

  /// The slot of each record.
  var heldSlots: [UInt32] { slots.flatMap { repeatElement($0.number, count: $0.records.count) } }

  /// Whether results for this receipt have certainly been committed.
  /// - Parameter owned: the member's slots.
  func isAnswered(_ owned: [UInt32: GroupSlot]) -> Bool {
    slots.contains { slot in
      guard let first = slot.records.first else { return false }
      guard let state = owned[slot.number] else { return true }
      return state.epoch == slot.epoch && state.position > first
    }
  }

  /// The name by which the worker knows a record.
  func id(at position: UInt64) -> String { isRedriven ? "r\(position)" : String(position) }

  func position(of id: String) -> UInt64? {
    guard isRedriven else { return UInt64(id) }
    return id.hasPrefix("r") ? UInt64(id.dropFirst()) : nil
  }

  /// A receipt that was cut or mistyped could otherwise skip records.
  private static func checksum(_ bytes: UnsafeRawBufferPointer) -> [UInt8] {
    withUnsafeBytes(of: CRC32C.checksum(bytes).littleEndian) { Array($0) }
  }
}

extension WorkReceipt {
  /// Nil unless `bytes` has written them.
  package init?(_ bytes: [UInt8]) {
    let body: ArraySlice<UInt8> = bytes.dropFirst(4)
    guard bytes.starts(with: body.withUnsafeBytes(Self.checksum)),
      let receipt = try? body.withUnsafeBytes(Self.read)
    else { return nil }
    self = receipt
  }

  private static func read(_ bytes: UnsafeRawBufferPointer) throws(ProtobufError) -> WorkReceipt {
    var reader = WireReader(bytes)
    func position(from start: UInt64) throws(ProtobufError) -> UInt64 {
      guard case let gap = try reader.varint(), gap < .max - start else { throw .truncated }
      return start + gap
    }
    guard try reader.varint() == version else { throw .truncated }
    var receipt = try WorkReceipt(
      member: reader.varint(), issuedMs: reader.varint(), isRedriven: reader.bool(),
      isAttempt: reader.bool())
    var (left, lowest): (UInt64, UInt32) = (UInt64(WorkRequest.maxRecords), 0)
    while !reader.isAtEnd {
      var slot = try Slot(
        number: reader.uint32(), epoch: reader.varint(), from: reader.varint(), end: 0)
      let count: UInt64 = try reader.varint()
      guard count <= left, (lowest..<ConsumerGroup.maxSlots).contains(slot.number) else {
        throw .truncated
      }
      (left, lowest, slot.end) = (left - count, slot.number + 1, slot.from)
      slot.records.reserveCapacity(Int(count))
      for _ in 0..<count {
        slot.end = try position(from: slot.end) + 1
        slot.records.append(slot.end - 1)
      }
      slot.end = try position(from: slot.end)
      receipt.slots.append(slot)
    }
    return receipt
  }
}
