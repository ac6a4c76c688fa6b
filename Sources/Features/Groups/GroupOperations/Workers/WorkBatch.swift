package import LogAPI
package import Protobuf

/// The records of a `SlotPage` that a worker gets, and their receipt. Without I/O.
package struct WorkBatch: Sendable {
  package struct Item {
    package let id: String
    package let log: String
    package let offset: UInt64
    /// Counts from 1.
    package let attempt: UInt64
    package let slot: UInt32
    package let epoch: UInt64
    package let record: RecordView
  }

  private(set) var receipt: WorkReceipt
  /// The steps that must be stored before the worker gets the batch. Empty unless its record may kill workers.
  private(set) var announcement: [GroupProgress] = []
  private let page: SlotPage
  /// For each record of the page; 0 if it is held back.
  private var attempts: [UInt64]
  /// By slot.
  private let epochs: [UInt64]

  /// - Parameters:
  ///   - slots: those that were read, in ascending order.
  ///   - receipt: one without slots.
  init(_ page: SlotPage, of slots: [GroupSlot], _ receipt: WorkReceipt) {
    (self.page, self.receipt) = (page, receipt)
    self.receipt.isRedriven = slots.contains { $0.redriveEnd > 0 }
    attempts = Array(repeating: 0, count: page.slots.count)
    var places = [Int](repeating: 0, count: Int(slots.last?.slot ?? 0) + 1)
    for (place, slot) in slots.enumerated() { places[Int(slot.slot)] = place }
    epochs = slots.isEmpty ? [] : places.map { slots[$0].epoch }
    var shares: [WorkReceipt.Slot] = zip(slots, page.positions).map {
      WorkReceipt.Slot(number: $0.slot, epoch: $0.epoch, from: $0.position, end: $1)
    }
    let suspect: Int? = page.slots.firstIndex { slots[places[Int($0)]].isolated }
    for (index, position) in page.recordPositions.enumerated() {
      let place: Int = places[Int(page.slots[index])]
      let slot: GroupSlot = slots[place]
      // A record that was not handled is likely to fare the same again, which would void the work on those after it.
      let followsRetry: Bool =
        (slot.attempts > 0 || slot.putOff) && shares[place].records.first == slot.position
      if followsRetry || index != suspect ?? index {
        shares[place].end = min(shares[place].end, position)
      } else {
        shares[place].records.append(position)
        attempts[index] = position == slot.position ? UInt64(slot.attempts) + 1 : 1
      }
    }
    // A commit moves the end of a source of several logs, so committing every move would never end.
    self.receipt.slots = shares.filter {
      $0.from < $0.end && (page.shouldCommit || slots[places[Int($0.number)]].isolated)
    }
    if suspect != nil { announce() }
  }

  /// The records are valid until `body` returns.
  package func forEachItem(_ body: (Item) -> Void) {
    page.bytes.withUnsafeBytes { bytes in
      var reader = WireReader(bytes)
      for run in page.runs {
        for index in run.records {
          guard let (record, offset) = try? Self.nextRecord(&reader) else {
            preconditionFailure(
              "the verified record \(page.recordPositions[index]) of \(run.log) is malformed")
          }
          guard attempts[index] > 0 else { continue }
          let id: String = receipt.id(at: page.recordPositions[index])
          let slot: UInt32 = page.slots[index]
          body(
            Item(
              id: id, log: run.log, offset: offset, attempt: attempts[index], slot: slot,
              epoch: epochs[Int(slot)], record: record))
        }
      }
    }
  }

  private mutating func announce() {
    announcement = receipt.slots.map { slot in
      var step = GroupProgress(slot, to: slot.records.first ?? slot.end)
      step.attempt = !slot.records.isEmpty
      return step
    }
    receipt.isAttempt = true
    receipt.slots = receipt.slots.compactMap { slot in
      slot.records.first.map {
        WorkReceipt.Slot(
          number: slot.number, epoch: slot.epoch, from: $0, records: [$0], end: slot.end)
      }
    }
  }

  private static func nextRecord(_ reader: inout WireReader) throws(ProtobufError) -> (
    RecordView, offset: UInt64
  ) {
    _ = try reader.next()
    return try RecordView.withOffset(stored: reader.content())
  }
}

extension RecordView {
  /// - Parameter content: a verified record.
  package static func withOffset(stored content: UnsafeRawBufferPointer) throws(ProtobufError)
    -> (RecordView, offset: UInt64)
  {
    guard let record = RecordView(stored: content) else { throw .truncated }
    var fields = WireReader(content)
    while let tag = try fields.next() {
      if case .varint(2) = tag { return (record, try fields.varint()) }
      try fields.skip(tag)
    }
    return (record, 0)
  }
}

extension GroupProgress {
  init(_ slot: WorkReceipt.Slot, to position: UInt64) {
    self.init()
    (self.slot, epoch, fromPosition, toPosition) = (slot.number, slot.epoch, slot.from, position)
  }
}

extension SlotPage {
  init(redriven response: ReadGroupResponse) {
    self.init()
    var writer = WireWriter()
    for batch in response.batches {
      let (first, start): (Int, Int) = (slots.count, writer.count)
      writer.messages(8, batch.records)
      slots += batch.slots
      recordPositions += batch.positions
      runs.append(Run(log: batch.log, records: first..<slots.count, bytes: start..<writer.count))
    }
    (bytes, positions) = (writer.bytes(), response.positions)
    (losses, shouldCommit) = (response.losses, response.shouldCommit)
  }
}
