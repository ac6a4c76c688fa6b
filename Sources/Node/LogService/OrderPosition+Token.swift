import CommitLog
import GRPCWire
import GroupRunner
import LogAPI
import LogGroup

/// Positions as clients get them: a format number, `LogIdentity.history`, the numbers, and a checksum.
/// Only format 2 has `part`.
extension OrderPosition {
  /// Without `part`, and without `starts`, which take 16 bytes each.
  private static let tokenBytes = 1 + 8 + 8 + 4 + 8 + 8 + 4

  func token(_ runner: GroupRunner) -> [UInt8] {
    // Servers that do not know packs do not know format 2.
    let knowsPacks = runner.log.engine.featureLevel >= FeatureLevel.packs
    let part = knowsPacks ? part : 0
    var writer = LittleEndianWriter()
    writer.bytes.reserveCapacity(Self.tokenBytes + 4)
    writer.add(UInt8(part == 0 ? 1 : 2))
    writer.add(knowsPacks ? runner.identity.history : runner.identity.logInstanceID.high)
    writer.add(index)
    writer.add(record)
    writer.add(index > excusedThrough ? 0 : excusedThrough)
    writer.add(deletedAsOf)
    if part > 0 { writer.add(part) }
    for start in starts {
      writer.add(start.log)
      writer.add(start.offset)
    }
    writer.add(CRC32C.checksum(writer.bytes))
    return writer.bytes
  }

  init(_ token: [UInt8], _ identity: LogIdentity) throws(Status) {
    var reader = LittleEndianReader(token.dropFirst())
    let instance: UInt64 = reader.number()
    self.init(index: reader.number())
    record = reader.number()
    excusedThrough = reader.number()
    deletedAsOf = reader.number()
    if token.first == 2 { part = reader.number() }
    for _ in 0..<min(Self.maxStarts, max(0, token.count - Self.tokenBytes) / 16) {
      starts.append(Start(log: reader.number(), offset: reader.number()))
    }
    guard token.count == Self.tokenBytes + 16 * starts.count + (part == 0 ? 0 : 4),
      token[0] == (part == 0 ? 1 : 2),
      (1..<1 << 62).contains(neededIndex), index > 0,
      record < 1 << 30,
      reader.number() == CRC32C.checksum(Array(token.dropLast(4)))
    else { throw .invalid("position", "it is damaged, or not the `position` of a response") }
    guard instance == identity.history || instance == identity.logInstanceID.high else {
      throw Status(
        .failedPrecondition,
        "the position is from another cluster, or from before a restore or a recovery: start without it",
        reason: "POSITION_MISMATCH")
    }
  }
}

extension LogIdentity {
  /// Changes when indexes and offsets may be used again for other records: with `distlogd restore` and `distlogd recover`.
  var history: UInt64 { logInstanceID.high ^ clusterID.high }
}
