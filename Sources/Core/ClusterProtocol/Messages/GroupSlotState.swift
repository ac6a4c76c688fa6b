package import Protobuf

/// A share of a group's records, which one member handles in order.
package struct GroupSlotState: ProtobufMessage, Equatable {
  /// Id of a member; 0 for none.
  package var owner: UInt64 = 0
  package var epoch: UInt64 = 0
  package var position: UInt64 = 0
  /// Isolation ends at this position; 0 if the slot is not isolated.
  package var isolatedUntil: UInt64 = 0
  package var slot: UInt32 = 0
  /// Failed attempts at the record at `position`.
  package var attempts: UInt32 = 0
  /// How many of the next records lost owners may have held; 0 after progress outside of isolation.
  package var held: UInt32 = 0
  package var mustRelease = false
  package var isPaused = false
  /// Whether the owner handles the record at `position`, and no other.
  package var isAttempting = false
  /// A handler has said that the record must not be retried.
  package var isRejected: Bool {
    get { rare.isRejected }
    set { rare.isRejected = newValue }
  }
  /// Another record has succeeded since the last failure.
  package var followsSuccess: Bool {
    get { rare.followsSuccess }
    set { rare.followsSuccess = newValue }
  }
  /// The first failure, and those that followed a success; 0 with a fixed number of attempts.
  package var strikes: UInt32 {
    get { rare.strikes }
    set { rare.strikes = newValue }
  }
  /// For how long the record has been failing.
  package var failingMs: UInt32 {
    get { rare.failingMs }
    set { rare.failingMs = newValue }
  }
  /// Log time up to which that is counted; 0 for none.
  package var failedAt: UInt64 {
    get { rare.failedAt }
    set { rare.failedAt = newValue }
  }
  /// Log time until which a handler has put the record off; 0 for none.
  package var retryAt: UInt64 {
    get { rare.retryAt }
    set { rare.retryAt = newValue }
  }
  /// The slot's place in the queue of redriven letters.
  package var redriven: UInt64 {
    get { rare.redriven }
    set { rare.redriven = newValue }
  }
  /// Not 0: the slot works on that queue up to here, and attempts and isolation refer to it.
  package var redriveEnd: UInt64 {
    get { rare.redriveEnd }
    set { rare.redriveEnd = newValue }
  }
  /// Number of the entry with the last strike; 0 if the record has killed its worker.
  package var struckIn: UInt64 {
    get { rare.struckIn }
    set { rare.struckIn = newValue }
  }
  /// The end of the source at that entry.
  package var struckEnd: UInt64 {
    get { rare.struckEnd }
    set { rare.struckEnd = newValue }
  }
  /// Number of the last entry that has noted a success in this slot.
  package var succeededIn: UInt64 {
    get { rare.succeededIn }
    set { rare.succeededIn = newValue }
  }

  private struct Rare: Equatable, Sendable {
    var isRejected: Bool = false
    var followsSuccess: Bool = false
    var strikes: UInt32 = 0
    var failingMs: UInt32 = 0
    var failedAt: UInt64 = 0
    var retryAt: UInt64 = 0
    var redriven: UInt64 = 0
    var redriveEnd: UInt64 = 0
    var struckIn: UInt64 = 0
    var struckEnd: UInt64 = 0
    var succeededIn: UInt64 = 0
  }

  /// Most slots never fail. Keeping these fields apart halves their memory.
  private enum Box: Equatable, Sendable {
    case empty
    indirect case filled(Rare)
  }

  private var box: Box = .empty
  private var rare: Rare {
    get { if case .filled(let fields) = box { fields } else { Rare() } }
    set { box = newValue == Rare() ? .empty : .filled(newValue) }
  }

  package init() {}

  package static let descriptorName = "raft.v1.GroupSlotState"
  package static let fields = [
    FieldDescription(1, "owner", .uint64),
    FieldDescription(2, "epoch", .uint64),
    FieldDescription(3, "position", .uint64),
    FieldDescription(4, "isolated_until", .uint64),
    FieldDescription(5, "slot", .uint32),
    FieldDescription(6, "attempts", .uint32),
    FieldDescription(7, "held", .uint32),
    FieldDescription(8, "must_release", .bool),
    FieldDescription(9, "is_paused", .bool),
    FieldDescription(10, "is_attempting", .bool),
    FieldDescription(11, "is_rejected", .bool),
    FieldDescription(12, "follows_success", .bool),
    FieldDescription(13, "strikes", .uint32),
    FieldDescription(14, "failing_ms", .uint32),
    FieldDescription(15, "failed_at", .fixed64),
    FieldDescription(16, "retry_at", .fixed64),
    FieldDescription(17, "redriven", .uint64),
    FieldDescription(18, "redrive_end", .uint64),
    FieldDescription(19, "struck_in", .uint64),
    FieldDescription(20, "struck_end", .uint64),
    FieldDescription(21, "succeeded_in", .uint64),
  ]

  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    while let tag = try reader.next() {
      switch tag {
      case .varint(1): owner = try reader.varint()
      case .varint(2): epoch = try reader.varint()
      case .varint(3): position = try reader.varint()
      case .varint(4): isolatedUntil = try reader.varint()
      case .varint(5): slot = try reader.uint32()
      case .varint(6): attempts = try reader.uint32()
      case .varint(7): held = try reader.uint32()
      case .varint(8): mustRelease = try reader.bool()
      case .varint(9): isPaused = try reader.bool()
      case .varint(10): isAttempting = try reader.bool()
      case .varint(11): isRejected = try reader.bool()
      case .varint(12): followsSuccess = try reader.bool()
      case .varint(13): strikes = try reader.uint32()
      case .varint(14): failingMs = try reader.uint32()
      case .fixed64(15): failedAt = try reader.fixed64()
      case .fixed64(16): retryAt = try reader.fixed64()
      case .varint(17): redriven = try reader.varint()
      case .varint(18): redriveEnd = try reader.varint()
      case .varint(19): struckIn = try reader.varint()
      case .varint(20): struckEnd = try reader.varint()
      case .varint(21): succeededIn = try reader.varint()
      default: try reader.skip(tag)
      }
    }
  }

  package func write(to writer: inout WireWriter) {
    writer.varint(1, owner)
    writer.varint(2, epoch)
    writer.varint(3, position)
    writer.varint(4, isolatedUntil)
    writer.varint(5, slot)
    writer.varint(6, attempts)
    writer.varint(7, held)
    writer.bool(8, mustRelease)
    writer.bool(9, isPaused)
    writer.bool(10, isAttempting)
    writer.bool(11, isRejected)
    writer.bool(12, followsSuccess)
    writer.varint(13, strikes)
    writer.varint(14, failingMs)
    writer.fixed64(15, failedAt)
    writer.fixed64(16, retryAt)
    writer.varint(17, redriven)
    writer.varint(18, redriveEnd)
    writer.varint(19, struckIn)
    writer.varint(20, struckEnd)
    writer.varint(21, succeededIn)
  }
}
