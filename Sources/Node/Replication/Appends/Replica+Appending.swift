import ClusterProtocol
import LogState
import Maintenance
import Mutants
package import Raft
import CommitLog
import Jobs

/// Clients' records: queued, written in batches by the leader, and answered when a majority has them on disk. A server
/// that does not lead passes them on to the leader (`Replica+Forwarding.swift`).
extension Replica {
  /// Queues append requests or rejects them. The effect `answer` returns their offsets or failures.
  package func append(_ batch: AppendBatch, at now: Instant) -> [ReplicaEffect] {
    self.now = max(self.now, now)
    let held = appends.held + forwarder.held
    if appends.isClosed {
      refuse(batch, .draining)
    } else if !batch.mayBeForwarded, !core.canPropose {
      refuse(batch, .noLeader)
    } else if held > 0, held + batch.cost > settings.maxUncommittedBytes, !batch.isSequenced {
      refuse(batch, .overloaded(limit: settings.maxUncommittedBytes))
    } else {
      appends.add(batch, maxBytes: window / 2, at: self.now)
    }
    return takeEffects()
  }

  /// Rejects requests that were not written. The answer waits until earlier requests of the same calls are answered.
  func refuse(_ batch: AppendBatch, _ failure: LogFailure) {
    if batch.isSequenced, !Mutant.refusesRememberedRepeat.isOn {
      batch.refuse(failure, butRepeatsIn: states)
    } else {
      batch.refuse(failure)
    }
    guard !batch.isOrdered || !appends.addRefused(batch, hasForwarded: !forwarder.isEmpty, at: now)
    else { return }
    effects.append(.answer(batch, term: 0))
  }

  /// Accepts no further requests. Requests that were accepted are still written and answered.
  package func close() { appends.close() }

  /// Whether any append request is still unanswered.
  package var hasAppends: Bool { !appends.isEmpty || !forwarder.isEmpty }

  /// Writes, passes on or rejects the queued requests, if it is time.
  func handleQueued() {
    guard let oldest = appends.oldest else { return }
    let path = appendPath(since: oldest)
    if !core.canPropose { refuseFromOthers() }
    guard (core.canPropose ? due(on: path) : appendsDue) <= now else { return }
    switch path {
    case .log: writeQueued()
    case .leader(let leader): forwardQueued(to: leader)
    case .wait: break
    case .refusal(let failure): refuseQueued(failure)
    }
  }

  /// Time at which `handleQueued` has something to do.
  var appendsDue: Instant {
    guard let oldest = appends.oldest else { return .never }
    return due(on: appendPath(since: oldest))
  }

  private func due(on path: AppendPath) -> Instant {
    guard forwarder.isEmpty || !appends.isNextOrdered else { return .never }
    return switch path {
    case .log:
      nextSend == .never || nextWriteWaits ? .never : max(nextSend, appends.nextWrite(at: now))
    case .leader: forwarder.pauseEnd
    case .wait(let end): end
    case .refusal: now
    }
  }

  private func writeQueued() {
    var write = appends.takeNextWrite()
    let frames = diskQueue.emptyBatch()
    extend(build(write.batches, in: frames))
    write.last = latest.tail.nextIndex - 1
    write.term = core.hard.term
    write.began = now
    if Mutant.duplicateAnsweredEarly.isOn, frames.isEmpty { write.last = 0 }
    for batch in write.batches where !batch.traces.isEmpty && !frames.isEmpty {
      effects.append(.proposed(batch, lastIndex: write.last))
    }
    appends.add(write)
    submit(frames)
  }

  @inline(__always)
  func entryBuilder(_ frames: FrameBatch) -> EntryBuilder {
    let mayCreate: @Sendable (String, String) -> Bool = settings.mayCreate ?? { _, _ in false }
    // Calls among the arguments would make the compiler copy those before them.
    let limits: SubjectLimits = settings.subjectLimits
    let committed: UInt64 = committedIndex
    let clock: JobClock = jobClock
    let answered: UInt64? = unwritten.lastIndex
    let history: UInt64 = latest.histories.current
    return EntryBuilder(
      frames, after: latest.tail, latest.producers, latest.logs, latest.settings,
      term: core.hard.term, committed: committed, clock: clock.earliest, latestClock: clock.latest,
      answered: answered, limits: limits, history: history, recentTerms: recentTerms,
      mayCreate: mayCreate, earlierEntry: entry)
  }

  /// Builds the entries. The builder ends here: with its reference to the producer table, `extend` would copy the table.
  @inline(never)
  private func build(_ batches: [AppendBatch], in frames: FrameBatch) -> [PendingEntry] {
    var builder = entryBuilder(frames)
    for batch in batches {
      batch.writtenAt = now.nanoseconds
      batch.wasForwarded = false
    }
    if batches.contains(where: { $0.isSequenced }) {
      placeWithSequences(batches, in: &builder)
    } else {
      for batch in batches { builder.place(batch) }
    }
    builder.end()
    return builder.entries
  }

  private func placeWithSequences(_ batches: [AppendBatch], in builder: inout EntryBuilder) {
    var sequenced: SequenceWriter?
    for batch in batches {
      if batch.isSequenced {
        if sequenced == nil {
          let table =
            Mutant.sequencesJudgedByApplied.isOn ? applied.sequences : latest.sequences
          let idleTime = idleClock.time(at: now, after: latest, settings.sequenceLimits)
          let transactions: TransactionCheck = TransactionCheck(
            Mutant.transactionsJudgedByApplied.isOn ? applied.logs : latest.logs,
            deletionVectorBytes: settings.maintenance.compaction.deletionVectorBytes)
          sequenced = SequenceWriter(
            table, latest.histories, transactions, settings.sequenceLimits, at: idleTime)
        }
        sequenced?.place(batch, in: &builder)
      } else {
        sequenced?.flush(to: &builder)
        builder.place(batch)
      }
    }
    sequenced?.flush(to: &builder)
  }

  private func entry(_ index: UInt64) -> RepeatedEntries.Lookup {
    guard index <= committedIndex else {
      return .known(states.pending.first { $0.header.index == index })
    }
    return repeatedEntries.find(index, in: engine) {
      let read: EntryRead = .init(
        indexes: index...index, maxBytes: 0, term: core.hard.term, follower: nil)
      effects.append(.readEntries(read))
    }
  }

  func refuseQueued(_ failure: LogFailure) {
    for write in appends.takeQueued() {
      for batch in write.batches { refuse(batch, failure) }
    }
  }

  var leaderFailure: LogFailure? {
    guard let leader = knownLeader, leader.id != id else { return nil }
    return .notLeader(id: leader.name, address: leader.address, term: core.hard.term)
  }

  var diskFullFailure: LogFailure {
    if let spaceShortage { return .majorityLacksSpace(spaceShortage) }
    return diskQueue.diskFullError.map { LogFailure(of: $0) }
      ?? .diskFull(
        file: "free space is below storage.full"
          + (room.takes(records: appends.nextBytes) ? " on other servers" : ""))
  }

  // MARK: Answers

  func answerCommitted() {
    let index = Mutant.answersBeforeCommit.isOn ? core.durable : committedIndex
    while let write = appends.takeCommitted(through: index) { answer(write) }
  }

  func answer(_ write: AppendQueue.Write) {
    for batch in write.batches { effects.append(.answer(batch, term: write.term)) }
  }

  /// After a loss of leadership, answers all requests in the log. Uncommitted ones have an unknown outcome (rule 23).
  func failWrittenAppends() {
    answerCommitted()
    // With a full disk, such answers would end this server's reads.
    if settings.ownWriteGrace != nil, diskFullError == nil { answerAhead() }
    for write in appends.takeWritten() {
      let failure = lossFailure(of: write)
      for batch in write.batches { batch.refuse(failure) }
      answer(write)
    }
  }

  private func lossFailure(of write: AppendQueue.Write) -> LogFailure {
    if Mutant.answersNotWritten.isOn { return .noLeader }
    if let error = diskQueue.failure { return .outcomeUnknown(reason: "\(error)") }
    return .leadershipLost(term: write.term, index: write.last)
  }

  /// Rejects the requests in the entries from `index` on, which were withdrawn because the disk is full.
  func withdrawAppends(from index: UInt64) {
    answerCommitted()
    for write in appends.takeWritten(from: index) {
      for batch in write.batches {
        batch.refuse(diskFullFailure) { name in
          name.map { applied.logs[$0]?.offsets.upperBound ?? 0 } ?? committedEnd
        }
      }
      answer(write)
    }
  }

  /// Answers all append requests before the server stops: as committed, not written, or with an unknown outcome.
  package func failAppends(at now: Instant) -> [ReplicaEffect] {
    self.now = max(self.now, now)
    failWrittenAppends()
    failForwarded()
    refuseQueued(.draining)
    return takeEffects()
  }
}
