import CommitLog
import ReplicaAccess
import LogAPI
import Replication
import LogState

/// Positions as clients get them: a format number, `LogIdentity.history`, the numbers, and a checksum.
/// Format 2 adds `part`, format 3 also `reportedAsOf` and `rights`, and format 4 also `timeStart`. After a cluster's first history (`Histories`),
/// `historyMark` and the history of `lastSeen` come before all that.
extension OrderPosition {
  /// In format 1, without `starts`, which take 16 bytes each.
  fileprivate static let tokenBytes = 1 + 8 + 8 + 4 + 8 + 8 + 4

  fileprivate static let historyMark: UInt8 = 0xFF

  /// The last entry on which the position depends.
  var lastSeen: UInt64 { max(record > 0 ? index : index - 1, deletedAsOf) }

  /// Mixed into the identity in a position of a whole topic, so that no other read accepts it. A hash (FNV-1a) of the name
  /// and not the id, because a read reports a topic that was created again as deleted.
  fileprivate static func mark(of topic: String?) -> UInt64 {
    guard let topic else { return 0 }
    var hash: UInt64 = 0xCBF2_9CE4_8422_2325
    for byte in topic.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
    return hash
  }

  func token(_ runner: any ReplicaAccess, topic: String?) -> [UInt8] {
    PositionTokens(runner, topic: topic).withToken(of: self) { Array($0) }
  }

  static func history(in token: [UInt8]) -> UInt64 {
    var reader = LittleEndianReader(token.dropFirst())
    return token.first == historyMark ? reader.number() : 0
  }

  init(_ token: [UInt8], _ identity: LogIdentity, topic: String? = nil) throws(OperationError) {
    let token = token.first == Self.historyMark ? Array(token.dropFirst(9)) : token
    var reader = LittleEndianReader(token.dropFirst())
    let instance: UInt64 = (reader.number() as UInt64) ^ Self.mark(of: topic)
    self.init(index: reader.number())
    record = reader.number()
    excusedThrough = reader.number()
    deletedAsOf = reader.number()
    let format = token.first ?? 0
    if format >= 2 { part = reader.number() }
    // Each report raises `deletedAsOf`. Later entries are checked again, because a restore may have replaced them.
    reportedAsOf = max(max(index, 1) - 1, deletedAsOf)
    if format >= 3 {
      reportedAsOf = min(reportedAsOf, reader.number())
      rights = reader.number() as UInt64
    }
    if format == 4 { timeStart = TimeStart(time: reader.number(), lastEntry: reader.number()) }
    let fixedBytes: Int =
      Self.tokenBytes + (format >= 2 ? 4 : 0) + (format >= 3 ? 16 : 0) + (format == 4 ? 16 : 0)
    for _ in 0..<min(Self.maxStarts, max(0, token.count - fixedBytes) / 16) {
      starts.append(Start(log: reader.number(), offset: reader.number()))
    }
    guard token.count == fixedBytes + 16 * starts.count,
      format == 3 || format == 4 || format == (part == 0 ? 1 : 2),
      (1..<1 << 62).contains(neededIndex), index > 0,
      record < 1 << 30,
      reader.number() == CRC32C.checksum(Array(token.dropLast(4)))
    else { throw .invalid("position", "it is damaged, or not the `position` of a response") }
    guard instance == identity.history || instance == identity.logInstanceID.high else {
      guard let topic else { throw .foreignPosition }
      throw .positionMismatch(
        "the position is not from a read of the whole topic \"\(topic)\" in this cluster, or is from before a restore or a recovery: start without it"
      )
    }
  }
}

/// Makes the tokens of many positions in one read.
struct PositionTokens {
  /// With a history, all fields of format 4, and the most starts.
  private static var maxBytes: Int {
    9 + OrderPosition.tokenBytes + 36 + 16 * OrderPosition.maxStarts
  }

  private let instance: UInt64
  private let histories: Histories

  /// The positions must not depend on entries that are applied later.
  init(_ runner: any ReplicaAccess, topic: String?) {
    instance = runner.identity.history ^ OrderPosition.mark(of: topic)
    histories = runner.histories
  }

  func withToken<Value>(of position: OrderPosition, _ body: (UnsafeRawBufferPointer) -> Value)
    -> Value
  {
    withUnsafeTemporaryAllocation(byteCount: Self.maxBytes, alignment: 8) { token in
      body(UnsafeRawBufferPointer(rebasing: token[..<write(position, to: token)]))
    }
  }

  /// Returns the token's size.
  private func write(_ position: OrderPosition, to token: UnsafeMutableRawBufferPointer) -> Int {
    precondition(position.starts.count <= OrderPosition.maxStarts, "\(position) is too large")
    var end: Int = 0
    @inline(__always) func add<Number: FixedWidthInteger & BitwiseCopyable>(_ number: Number) {
      token.storeBytes(of: number.littleEndian, toByteOffset: end, as: Number.self)
      end += MemoryLayout<Number>.size
    }
    if case let history = histories.id(ofEntry: position.lastSeen), history != 0 {
      add(OrderPosition.historyMark)
      add(history)
    }
    let checkedFrom: Int = end
    let timeStart: TimeStart? = position.timeStart.flatMap {
      position.index <= $0.lastEntry ? $0 : nil
    }
    add(UInt8(timeStart != nil ? 4 : 3))
    add(instance)
    add(position.index)
    add(position.record)
    add(position.index > position.excusedThrough ? 0 : position.excusedThrough)
    add(position.deletedAsOf)
    add(position.part)
    add(position.reportedAsOf)
    add(position.rights ?? 0)
    if let timeStart {
      add(timeStart.time)
      add(timeStart.lastEntry)
    }
    for start in position.starts {
      add(start.log)
      add(start.offset)
    }
    add(CRC32C.checksum(UnsafeRawBufferPointer(rebasing: token[checkedFrom..<end])))
    return end
  }
}

extension OperationError {
  static let foreignPosition = OperationError.positionMismatch(
    "the position is from another cluster or kind of read, or from before a restore or a recovery: start without it"
  )
}

extension LogIdentity {
  /// Changes when indexes and offsets may be used again for other records: with `distlogd restore` and `distlogd recover`.
  var history: UInt64 { logInstanceID.high ^ clusterID.high }
}
