import ClusterProtocol
import CommitLog
import Raft

/// What erasures do to the state outside of `Erasures`.
extension ReplicatedState {
  /// `letterRoutes`, or below feature level 12 what the groups know.
  package var knownLetterRoutes: LetterRoutes {
    var routes: LetterRoutes = letterRoutes
    if featureLevel < FeatureLevel.version21 { routes.add(groups, logs) }
    return routes
  }

  /// Whether this state has records that `later` has erased. It may be of a later history.
  package func lacksErasures(of later: ReplicatedState) -> Bool {
    if later.erasures.lastIDs.contains(where: { !erasures.hasHad($0, histories) }) { return true }
    // An erasure can take several entries.
    let counts: [UInt64: UInt64] = Dictionary(erasures.open.map { ($0.id, $0.records) }) { $1 }
    return (later.erasures.open + later.erasures.finished).contains {
      counts[$0.id] ?? .max < $0.records
    }
  }

  /// Hides the records that a later state of the same history may have erased, for the readers of a server that cannot reach
  /// that state. An erasure cannot be told from the other removals of its log, and it also sweeps what was deleted before it.
  package mutating func hideErasures(of later: ReplicatedState) {
    start.offset = max(start.offset, min(later.start.offset, tail.nextOffset))
    for log in logs.all where !log.isNotes {
      let newer: NamedLog? = later.logs[id: log.id]
      var change: LogChange = LogChange(of: log.id)
      if let newer, newer.erasures != log.erasures || log.isQueue {
        change.removed = newer.removed.encoded
      }
      let first: UInt64 = min(newer?.offsets.lowerBound ?? .max, log.offsets.upperBound)
      if first > log.offsets.lowerBound { change.start = NamedLogStart(roughly: first) }
      guard change != LogChange(of: log.id) else { continue }
      logs.apply(change, in: position.index, at: tail.lastLogTime)
    }
  }

  /// Removes the tombstones of all open erasures, as their sweep would. They have the erased keys, which a backup must lack.
  package mutating func removeErasureTombstones() {
    let (changes, missed): ([LogChange], [MissedChange]) = Erasures.removals(
      ofTombstones: erasures.open)
    for change in changes { logs.apply(change, in: position.index, at: tail.lastLogTime) }
    if featureLevel >= FeatureLevel.version21 { note(missed, in: position.index) }
    for place in erasures.open.indices { erasures.open[place].forgetTombstones() }
  }

  /// Marks the cursors that have yet to pass these changes, and keeps the changes for groups and running reads.
  mutating func note(_ missed: [MissedChange], in index: UInt64) {
    for var change in missed {
      guard let start = logs[id: change.log]?.offsets.lowerBound, start < change.end else {
        continue
      }
      change.index = index
      if change.since == 0 { change.since = index }
      deletions.note(change)
      // A cursor at offset 0 has read no value. Kafka's clients cannot be told.
      for var cursor in cursors.within([change.log: 1..<change.end]) where !cursor.isKafkaOffset {
        cursor.missedEnd = max(cursor.missedEnd, change.end)
        cursors.apply(cursor)
      }
    }
  }
}
