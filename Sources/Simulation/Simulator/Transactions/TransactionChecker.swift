import ClusterProtocol
import LogState
import Raft
import TransactionCoordinator

/// Compares the intentions and responses of transactional producers with the committed entries (rule 56). `KeyedModel` checks the readers.
struct TransactionChecker {
  /// The latest job of each producer id and epoch.
  var jobs: [ProducerStamp: TransactionJob] = [:]
  private(set) var commits: Int = 0
  /// The last checked entry.
  private var index: UInt64 = 0
  private var replayed: ReplayedTransactions = ReplayedTransactions()
  /// By id, with the deleted logs.
  private var logNames: [UInt64: String] = [:]
  /// The producer ids and epochs in entries, and the client that has got each.
  private var issued: Set<ProducerStamp> = []
  private var owners: [ProducerStamp: UInt64] = [:]
  /// The first offset of each stored batch, by log. A log that is created again has forgotten its producers.
  private var stored: [TransactionJob.Batch: [UInt64: UInt64]] = [:]
  /// By the number of the job: those that were opened, those whose offset was stored, and whether each has committed.
  private var opened: Set<UInt64> = []
  private var withOffset: Set<UInt64> = []
  private var outcomes: [UInt64: Bool] = [:]

  var hasOpen: Bool { replayed.states.values.contains { $0.head.status == .open } }

  mutating func follow(_ oracle: Oracle) throws {
    while index < oracle.lastCommitted {
      index += 1
      let entry: DecodedEntry = oracle.entry(index)
      for change in entry.logs.changes where !change.name.isEmpty {
        logNames[change.log] = change.name
      }
      for batch in entry.logs.sequences where batch.isTransactional { try store(batch) }
      for change in entry.cursors.transactions { try note(change) }
      for ending in replayed.apply(entry) { try check(ending, at: oracle.now) }
    }
  }

  private func sent(_ batch: ProducerBatches) -> TransactionJob.Batch {
    TransactionJob.Batch(
      log: logNames[batch.log] ?? "", stamp: batch.stamp, count: UInt64(batch.offsets.count))
  }

  private mutating func store(_ change: ProducerBatches) throws {
    let batch: TransactionJob.Batch = sent(change)
    let job: TransactionJob? = jobs[
      ProducerStamp(id: change.producer, epoch: change.epoch, sequence: 0)]
    guard job?.batches.contains(batch) == true || stored[batch] != nil,
      stored[batch, default: [:]].updateValue(change.offsets.lowerBound, forKey: change.log) == nil
    else { throw Breach("not once, or in another transaction: \(batch) in entry \(index)") }
  }

  private mutating func note(_ change: TransactionChange) throws {
    issued.insert(change.stamp)
    guard change.status == .open else { return }
    guard let job = jobs[change.stamp], outcomes[job.number] == nil,
      change.offsets.allSatisfy({ $0.metadata == "\(job.number)" })
    else { throw Breach("a delayed request extends \(change.id) in entry \(index)") }
    opened.insert(job.number)
    if !change.offsets.isEmpty { withOffset.insert(job.number) }
  }

  private mutating func check(_ ending: ReplayedTransactions.Ending, at now: UInt64) throws {
    let head: TransactionChange = ending.state.head
    guard let job = jobs[head.stamp] else {
      throw Breach("entry \(index) ends an unknown transaction")
    }
    outcomes[job.number] = ending.commits
    guard let change = ending.change else { return }
    if ending.commits || change.stamp == head.stamp, job.commits != ending.commits {
      throw Breach(
        "not asked for: entry \(index) \(ending.commits ? "commits" : "aborts") \(head.id)")
    }
    let ageMs: UInt64 = (now - job.began) / 1_000_000
    if change.hasTimedOut, head.id != TransactionClients.abortedID,
      ageMs < UInt64(TransactionClient.timeoutMs)
    {
      throw Breach("early timeout: \(head.id) after \(ageMs) ms")
    }
    guard ending.commits else { return }
    guard job.batches.isSubset(of: ending.state.batches.map(sent)),
      job.source == nil || withOffset.contains(job.number)
    else { throw Breach("torn: entry \(index) commits a part of \(head.id)") }
    commits += 1
  }

  /// Checks a server that has applied all committed entries.
  func check(_ state: ReplicatedState) throws {
    guard state.position.index == index, let what = replayed.difference(from: state) else { return }
    throw Breach("state: \(what) as of entry \(index)")
  }

  /// Checks a server's answer, whether or not the client still waits for it.
  mutating func check(_ call: TransactionCall) throws {
    guard let answer = call.answer else { return }
    guard isTrue(answer, to: call) else {
      throw Breach("false answer: \(call.id) gets \(answer) for \(call.step) as of entry \(index)")
    }
    if case (.done, .coordinate(.end(commits: false))) = (answer, call.step), let job = call.job {
      // One that has never opened must not open later.
      outcomes[job.number] = outcomes[job.number] ?? false
    }
    guard case .initialized(let new) = answer else { return }
    owners[new] = call.client
    guard let old = call.producer else { return }
    for (stamp, owner) in owners where stamp.id == old.id && owner != call.client {
      if stamp.epoch > old.epoch, stamp.epoch < new.epoch {
        throw Breach("a zombie of \(call.id) returns")
      }
    }
  }

  private func isTrue(_ answer: TransactionCall.Answer, to call: TransactionCall) -> Bool {
    let job: UInt64 = call.job?.number ?? 0
    switch (answer, call.step) {
    case (_, .coordinate(.abort)): return true
    case (.initialized(let new), _):
      // Only an exhausted epoch changes the producer id.
      return issued.contains(new) && owners[new, default: call.client] == call.client
        && (call.producer ?? new).id == new.id
    case (.done(let offset), .produce(let batch)):
      return stored[batch]?.contains { $0.value == offset } ?? false
    case (.done, .coordinate(.commitOffsets)): return withOffset.contains(job)
    case (.done, .coordinate(.end(commits: true))): return outcomes[job] == true
    // Nothing of it is open. `check` has seen to it that only a commit which was asked for came before.
    case (.done, .coordinate(.end)): return outcomes[job] != nil || !opened.contains(job)
    case (.done, _): return opened.contains(job)
    case (.fenced, _): return replayed.states[call.id]?.head.stamp != call.producer
    case (.invalidState, .coordinate(.end(commits: true))): return outcomes[job] == false
    case (.invalidState, _), (.refused, .coordinate(.end)): return false
    case (.diskFull, .coordinate(.end)): return !call.hasAllowance
    default: return true
    }
  }
}
