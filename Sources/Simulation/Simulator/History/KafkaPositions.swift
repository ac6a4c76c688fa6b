import LogState

/// The positions of Kafka's consumers in a `HistorySimulation`, which they check by leader epochs after each restore (rule 49).
struct KafkaPositions {
  /// A consumer that has read `record`, which is before `offset`.
  private struct Position {
    let log: UInt64
    let offset: UInt64
    let epoch: Int32
    let record: Int
    var restores: Int = 0
  }

  private var positions: [Position] = []

  mutating func add(_ record: Int, before offset: UInt64, of log: UInt64, in state: ReplicatedState)
  {
    let epoch: Int32 = state.histories.leaderEpochs(of: state.logs[id: log]).current
    positions.append(Position(log: log, offset: offset, epoch: epoch, record: record))
  }

  /// A consumer must go back exactly if its last record is gone.
  /// - Parameters:
  ///   - old: what the cluster contained before the restore.
  ///   - hadWrongClock: whether the epoch may fail to rise.
  mutating func restored(
    _ state: ReplicatedState, with new: HistoryClients.Contents, after old: HistoryClients.Contents,
    hadWrongClock: Bool
  ) throws(Breach) {
    // The manual says to reset consumers if a backup brings back records that an earlier restore has lost.
    guard new.records.allSatisfy({ old.records[$0.key]?.starts(with: $0.value) == true }) else {
      return positions = []
    }
    var kept: [Position] = []
    for var position in positions where position.log == 0 || position.log == new.namedLog {
      position.restores += 1
      let epochs: LeaderEpochs = state.histories.leaderEpochs(of: state.logs[id: position.log])
      guard epochs.current > position.epoch else {
        if hadWrongClock { continue }
        throw Breach("the leader epoch \(epochs.current) is not new")
      }
      let isGone: Bool =
        new.records[position.log]?.dropFirst(Int(position.offset) - 1).first != position.record
      guard epochs.isAbandoned(position.offset, of: position.epoch) == isGone else {
        throw Breach(
          "a Kafka consumer at offset \(position.offset) \(isGone ? "skips" : "repeats") records")
      }
      // It may sleep through the next restore, but not through more than the servers remember.
      if !isGone, position.restores < 3 { kept.append(position) }
    }
    positions = kept
  }
}
