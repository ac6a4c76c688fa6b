import CommitLog
import LogAPI
import Protobuf
import Raft
import Testing

@testable import GroupOperations
@testable import LogOperations

@Suite struct WorkCommitTests {
  /// The records before `end`, each in the slot of its position modulo 4.
  private func receipt(from positions: [UInt64], to end: UInt64) -> WorkReceipt {
    var receipt = WorkReceipt(member: 7, issuedMs: 1 << 40)
    receipt.slots = positions.enumerated().map { slot, from in
      .init(
        number: UInt32(slot), epoch: 1, from: from, records: (from..<end).filter { $0 % 4 == slot },
        end: end)
    }
    return receipt
  }

  @Test(arguments: UInt64(0)..<40)
  func
    `a commit has the outputs of exactly the records that it passes, and names the other results`(
      seed: UInt64
    ) throws
  {
    var random = SeededRandom(seed: seed)
    var limits = ServiceLimits()
    (limits.batchRecords, limits.recordBytes) = (12, 8)
    let validator = RequestValidator(limits: limits, clock: { 0 })
    let receipt = receipt(from: (0..<4).map { _ in UInt64(random.below(8)) }, to: 40)
    let owned = receipt.slots.map { slot in
      var state = GroupSlot()
      (state.slot, state.epoch) = (slot.number, random.oneIn(5) ? 2 : 1)
      state.position = slot.from + UInt64(random.oneIn(3) ? random.below(50) : 0)
      return state
    }
    let results = receipt.slots.flatMap(\.records).filter { _ in !random.oneIn(15) }.map {
      position in
      var (result, record) = (WorkResult(id: "\(position)"), LogAPI.Record())
      record.value = Array(repeating: UInt8(position), count: random.oneIn(20) ? 9 : 1)
      if random.oneIn(20) {
        result.failure = .error("")
      } else {
        result.outputs = [.init(log: "out", record)]
      }
      return result
    }
    let commit = WorkCommit(results, receipt, owned: owned, validator)
    let passed = commit.progress.flatMap { step in
      (step.fromPosition..<step.toPosition).filter { $0 % 4 == step.slot }
    }
    let stored = try commit.outputs.appends.flatMap { try ProduceRequest(serialized: $0).records }
    #expect(stored.map(\.value) == passed.sorted().map { [UInt8($0)] })
    #expect(stored.count <= limits.batchRecords)
    for step in commit.progress {
      #expect(
        (step.epoch, step.fromPosition) == (
          owned[Int(step.slot)].epoch, owned[Int(step.slot)].position
        ))
    }
    for result in results {
      let position = try #require(UInt64(result.id))
      let state = owned[Int(position % 4)]
      let isReported =
        result.failure != nil
        && commit.progress.contains { $0.toPosition == position && !$0.error.isEmpty }
      let isAccepted =
        passed.contains(position) || isReported || state.epoch == 1 && position < state.position
      #expect(commit.notAccepted.contains { $0.id == result.id } != isAccepted)
    }
  }

  @Test
  func `a receipt that names an idle slot has the format of earlier servers, and commits nothing`()
    throws
  {
    var state = GroupSlot()
    (state.slot, state.epoch, state.position) = (3, 9, 20)
    // Version, member, time and two flags; then slot, epoch, position, no records, and no gap.
    let body: [UInt8] = [1, 7, 100, 0, 0, 3, 9, 20, 0, 0]
    let checksum = body.withUnsafeBytes { CRC32C.checksum($0) }
    let bytes = withUnsafeBytes(of: checksum.littleEndian) { Array($0) } + body
    let receipt = try #require(WorkReceipt(bytes))
    #expect(receipt.bytes == bytes)
    #expect(receipt.slots == [WorkReceipt.Slot(idle: state)])
    let validator = RequestValidator(limits: ServiceLimits(), clock: { 0 })
    #expect(WorkCommit([], receipt, owned: nil, validator).progress.isEmpty)
    #expect(IdleSlots(namedIn: receipt).contains(state))
    state.position += 1
    #expect(!IdleSlots(namedIn: receipt).contains(state))
  }

  @Test func `a damaged receipt is refused, and a forged one keeps its invariants`() {
    var random = SeededRandom(seed: 1)
    let original = receipt(from: [.max - 30, .max - 20], to: .max - 1)
    #expect(WorkReceipt(original.bytes) == original)
    for _ in 0..<1_000 {
      var bytes = original.bytes
      bytes[random.below(bytes.count)] ^= UInt8(1 + random.below(255))
      #expect(WorkReceipt(bytes) == nil)
      let checksum = bytes[4...].withUnsafeBytes { CRC32C.checksum($0) }
      bytes[..<4] = withUnsafeBytes(of: checksum.littleEndian) { ArraySlice($0) }
      for slot in WorkReceipt(bytes)?.slots ?? [] {
        #expect(slot.records.allSatisfy((slot.from..<slot.end).contains))
      }
    }
  }
}
