import ClusterProtocol
import CommitLog
import GroupCoordinator
import Mutants
import Replication
import LogState

/// Builds one entry with changes of transactions. Checks each request against the log's end and the limits.
struct TransactionWriter {
  /// No further request is taken after so many `bytes`.
  static let maxBytes: Int = 1 << 20
  /// About the most that a change has besides logs, groups and offsets.
  private static let bytesOfChange: Int = 1_024
  /// The last epoch that a client gets. Kafka's have 15 bits, and a timeout needs one more.
  private static let maxEpoch: UInt32 = 32_766

  /// About the size of the entry, and of the transactions that it ends: a measure of the work to apply it.
  private(set) var bytes: Int = 0
  private var changes: [TransactionChange] = []
  /// What `changes` add to the deletion vector of each log.
  private var abortedBytes: [UInt64: Int] = [:]
  /// With `changes`.
  private var table: TransactionTable
  private var groups: KafkaGroupWriter
  /// A new producer id is the entry's number, so there is only one.
  private var hasNewProducer: Bool = false
  private let newProducer: UInt64
  private let logs: LogTable
  private let histories: Histories
  private let limits: TransactionLimits
  /// From `IdleClock`.
  private let clock: UInt64

  init(
    after state: ReplicatedState, _ settings: ReplicaSettings, limits: GroupLimits, clock: UInt64
  ) {
    (table, logs, histories) = (state.transactions, state.logs, state.histories)
    groups = KafkaGroupWriter(after: state, settings, limits: limits, clock: clock)
    newProducer = state.histories.number(of: state.tail.nextIndex)
    (self.limits, self.clock) = (TransactionLimits(times: settings.sequenceLimits), clock)
  }

  /// Not nil if the last request has deleted idle groups to make room. It must then be repeated with the next writer.
  var evictionWarning: ReplicaEffect? { groups.evictionWarning }

  var isFull: Bool { hasNewProducer || bytes >= Self.maxBytes }

  var entry: CursorsEntry {
    var entry: CursorsEntry = groups.entry
    (entry.transactions, entry.idleTime) = (changes, clock)
    return entry
  }

  /// Returns the head that the transaction had; nil if none has timed out.
  mutating func abortNextExpired() -> TransactionChange? {
    guard let next = table.nextToTimeOut, next.deadline <= clock else { return nil }
    abortAndFence(next)
    return next.head
  }

  mutating func handle(_ request: TransactionRequest) -> TransactionOutcome {
    bytes += Self.bytesOfChange + request.stateBytes
    do throws(TransactionFailure) {
      switch request.action {
      case .initialize(let timeoutMs):
        return .initialized(try initialize(request, timeoutMs: timeoutMs))
      case .addLogs(let names): try add(logs: names, request)
      case .addGroup(let group):
        var change: TransactionChange = try opening(current(for: request))
        change.groups = [group]
        try admit(change)
      case .commitOffsets(let offsets, let group, let claim):
        return .each(try add(offsets, of: group, as: claim, request))
      case .end(let commits): try end(request, as: commits ? .committed : .aborted)
      case .abort:
        if request.producer != nil { _ = try current(for: request) }
        guard let known = table[request.name], known.isOpen else { return .failed(.invalidState) }
        abortAndFence(known)
      }
      return .done
    } catch {
      return .failed(error)
    }
  }

  // MARK: Epochs

  /// A lost history that began with a wrong clock may have higher ids than this one.
  private func isOfOtherHistory(_ claim: ProducerClaim) -> Bool {
    histories.fences(producer: claim.id) || histories.current > 0 && claim.id > newProducer
  }

  /// Throws unless the request comes from the id's present producer.
  private func current(for request: TransactionRequest) throws(TransactionFailure) -> Transaction {
    guard let claim = request.producer else { throw .unknownProducer }
    guard let known = table[request.name], known.head.producer == claim.id else {
      // After `unknownProducer`, clients take their transaction for aborted and go on. In a lost history, it may have committed.
      if isOfOtherHistory(claim) { throw .fenced }
      // So may that of an id that is forgotten.
      if case .end(commits: true) = request.action, claim.id < newProducer,
        table[request.name] == nil, table[producer: claim.id] == nil
      {
        throw .fenced
      }
      throw .unknownProducer
    }
    let isCurrent: Bool = claim.epoch == known.head.epoch && !known.head.hasTimedOut
    guard isCurrent || Mutant.transactionIgnoresEpoch.isOn else { throw .fenced }
    return known
  }

  /// A client that names its producer must not have been replaced (KIP-360). One that names none replaces all others.
  private mutating func initialize(_ request: TransactionRequest, timeoutMs: Int32)
    throws(TransactionFailure) -> ProducerClaim
  {
    guard timeoutMs > 0 else { throw .invalidTimeout }
    let known: Transaction? = table[request.name]
    var change: TransactionChange = known?.head ?? TransactionChange()
    if let claim = request.producer, claim == change.previousClaim {
      // A repeat may be delayed, so it must leave an open transaction alone. A timeout has raised the epoch already.
      guard change.hasTimedOut else { return change.claim }
    } else {
      if let claim = request.producer {
        let isReplaced: Bool =
          known == nil ? isOfOtherHistory(claim) : claim != change.claim
        if isReplaced { throw .fenced }
      }
      change.previousClaim = request.producer
      change.epoch += 1
    }
    let isNew: Bool = known == nil || change.epoch > Self.maxEpoch
    if isNew { (change.producer, change.epoch) = (newProducer, 0) }
    (change.id, change.subject) = (request.name, request.subject)
    (change.timeoutMs, change.since, change.hasTimedOut) = (UInt32(timeoutMs), clock, false)
    change.status = .empty
    try admit(change)
    if let known { charge(forEndOf: known, aborts: true) }
    if isNew { hasNewProducer = true }
    return change.claim
  }

  // MARK: Extending

  private func opening(_ known: Transaction) -> TransactionChange {
    var change: TransactionChange = known.head
    if !known.isOpen { change.since = clock }
    change.status = .open
    return change
  }

  private mutating func add(logs names: [String], _ request: TransactionRequest)
    throws(TransactionFailure)
  {
    var change: TransactionChange = try opening(current(for: request))
    change.logs.reserveCapacity(names.count)
    for name in names {
      guard let id = logs[name]?.id else {
        if name == GroupSource.defaultLog { throw .defaultLog }
        throw .noSuchLog(name)
      }
      change.logs.append(id)
    }
    try admit(change)
  }

  private mutating func add(
    _ offsets: [KafkaOffset], of group: String, as claim: KafkaMemberClaim,
    _ request: TransactionRequest
  ) throws(TransactionFailure) -> [KafkaGroupRefusal?] {
    let known: Transaction = try current(for: request)
    guard known.groups.contains(group) else { throw .invalidState }
    let commit: KafkaGroupRequest = KafkaGroupRequest(
      group, subject: request.subject, as: claim, .commit(offsets))
    var change: TransactionChange = known.head
    // A copy, so that a refused request creates no group.
    var next: KafkaGroupWriter = groups
    let results: [KafkaGroupRefusal?]
    do throws(KafkaGroupRefusal) {
      results = try next.reserve(offsets, commit, in: &change.offsets)
    } catch {
      _ = groups.makeRoom(next.shortage, for: commit, table)
      throw .group(error)
    }
    if groups.makeRoom(next.shortage, for: commit, table) { throw .group(.interrupted) }
    try admit(change)
    bytes += next.bytes - groups.bytes
    groups = next
    return results
  }

  private mutating func admit(_ change: TransactionChange) throws(TransactionFailure) {
    let admitted: [TransactionChange] = try limits.admit(change, to: &table, at: clock)
    changes += admitted
  }

  // MARK: Ending

  private mutating func end(_ request: TransactionRequest, as status: TransactionChange.Status)
    throws(TransactionFailure)
  {
    let known: Transaction = try current(for: request)
    if known.isOpen { return finish(known.head, as: status) }
    // Clients also abort a transaction that has failed to open. That leaves the previous one as it has ended, as from Kafka 4.0 on
    // (KIP-890). There the epoch tells the two apart, but these clients' requests do not.
    guard status == .aborted || known.head.status == status else { throw .invalidState }
  }

  /// Without a new epoch, the producer's next request would open a transaction with the rest of its records.
  private mutating func abortAndFence(_ open: Transaction) {
    var head: TransactionChange = open.head
    head.previousClaim = open.head.claim
    head.epoch += 1
    head.hasTimedOut = true
    bytes += Self.bytesOfChange
    finish(head, as: .aborted)
  }

  private mutating func finish(_ head: TransactionChange, as status: TransactionChange.Status) {
    var change: TransactionChange = head
    change.status = status
    change.since = clock
    if let ended = table.apply(change) { charge(forEndOf: ended, aborts: status != .committed) }
    changes.append(change)
  }

  private mutating func charge(forEndOf transaction: Transaction, aborts: Bool) {
    bytes += transaction.openBytes
    for log in transaction.logs where aborts {
      let runs: Int = logs.openRunBytes(of: transaction.head.producer, in: log)
      guard runs > 0 else { continue }
      abortedBytes[log, default: 0] += runs
      let vector: Int = abortedBytes[log, default: 0] + (logs[id: log]?.removed.encodedBytes ?? 0)
      // For each of its runs, an abort may rewrite a leaf of the vector and the nodes above it.
      bytes += vector / 64 + min(vector, 128 * runs)
    }
  }
}
