import ClusterProtocol
package import CommitLog

/// The places at which the log went on after committed entries were given up. Part of the replicated state (rule 49).
///
/// A restore, a recovery, an accepted loss and a repair use indexes and offsets again, while clients hold values from the
/// abandoned entries. Each of them makes the term jump, which every feature level can store and replicate. The first entry
/// after a jump begins a new history. Ids and revisions count from its id, and readers' offsets and positions carry it.
/// A cluster's first history has the id 0.
package struct Histories: Equatable, Sendable {
  private struct History: Equatable, Sendable {
    var id = Histories.unknown
    /// The first entry.
    var index: UInt64 = 0
    /// Where the logs ended before that entry, by their ids.
    var ends: [UInt64: UInt64] = [:]
    /// The first one; 0 if the history ended before `beginLeaderEpochs`.
    var leaderEpoch: Int32 = 0
    /// The history has aborted open records, whose commit a reader may have seen. So for readers it begins with them.
    var stableEnds: [UInt64: UInt64] = [:]
    var openIndex: UInt64?

    func start(in log: UInt64) -> UInt64 { stableEnds[log] ?? ends[log] ?? 0 }
  }

  /// Stands for histories that a server no longer knows, and matches every id. Above all indexes, below all other ids.
  package static let unknown: UInt64 = 1 << 48
  /// Maximum number of histories that are remembered.
  package static let limit = 16
  /// Small, because a new server accepts no term above 2^32.
  private static let minJump: UInt64 = 100_000

  /// Invariant: ids and indexes ascend.
  private var list: [History] = []
  /// That of the last entry's term: see `LeaderEpochs`. 0 before `beginLeaderEpochs`.
  private(set) var leaderEpoch: Int32 = 0

  package init() {}

  init(_ checkpoint: Checkpoint) {
    leaderEpoch = Int32(clamping: checkpoint.leaderEpoch)
    func byLog(_ pairs: [UInt64]) -> [UInt64: UInt64] {
      var ends: [UInt64: UInt64] = [:]
      for place in stride(from: 1, to: pairs.count, by: 2) { ends[pairs[place - 1]] = pairs[place] }
      return ends
    }
    list = checkpoint.histories.map { state in
      History(
        id: state.id, index: state.index, ends: byLog(state.ends),
        leaderEpoch: Int32(clamping: state.leaderEpoch),
        stableEnds: byLog(state.stableEnds), openIndex: state.openIndex == 0 ? nil : state.openIndex
      )
    }
    // Version 1.0 leaves the histories out of its checkpoints.
    if list.isEmpty, checkpoint.term >= Self.minJump { list = [History()] }
  }

  var states: [HistoryState] {
    list.map { history in
      var state = HistoryState()
      (state.id, state.index) = (history.id, history.index)
      state.ends = history.ends.sorted { $0.key < $1.key }.flatMap { [$0.key, $0.value] }
      state.leaderEpoch = UInt32(history.leaderEpoch)
      state.stableEnds = history.stableEnds.sorted { $0.key < $1.key }.flatMap {
        [$0.key, $0.value]
      }
      state.openIndex = history.openIndex ?? 0
      return state
    }
  }

  // MARK: Beginning a history

  /// A term that begins a new history. Its random part comes from the options' source of ids.
  package static func jump(from term: UInt64, _ options: CommitLog.Options) -> UInt64 {
    term + minJump + options.newIdentity().clusterID.low % minJump
  }

  /// Half a jump is enough: the leader's log may end in a later term than the server that jumped has known.
  package static func isJump(from old: UInt64, to new: UInt64) -> Bool {
    new > old && new - old >= minJump / 2
  }

  /// Begins a history with the entry `first`.
  ///
  /// Its id is the time in microseconds. That is above all numbers of an abandoned history, which has had fewer entries
  /// than microseconds, and exact in JSON. If the clock is behind, the random length of the jump keeps them apart instead.
  mutating func begin(with first: FrameHeader, after tail: LogTail, _ logs: LogTable) {
    let time = first.logTime / 1_000
    let used = max(number(of: first.index), logs.lastID, Self.unknown)
    let isTimeNew = first.logTime > tail.lastLogTime && time > used
    let id = isTimeNew ? time : max(time, used) &+ (first.term - tail.lastTerm) &* 1_000_000
    var ends: [UInt64: UInt64] = [0: tail.nextOffset]
    for log in logs.all where log.offsets.upperBound > 0 { ends[log.id] = log.offsets.upperBound }
    var new: History = History(id: id, index: first.index, ends: ends, leaderEpoch: leaderEpoch)
    let unstable: [NamedLog] = logs.all.filter { $0.firstOpenIndex != nil }
    for log in unstable { new.stableEnds[log.id] = log.stableEnd }
    new.openIndex = unstable.compactMap(\.firstOpenIndex).min()
    list.append(new)
    if list.count > Self.limit {
      list.replaceSubrange(0..<2, with: [History(leaderEpoch: list[1].leaderEpoch)])
    }
  }

  /// For the entry from which on no server is of version 1.0, and so all keep the same epochs.
  mutating func beginLeaderEpochs(at time: UInt64) {
    guard leaderEpoch == 0 else { return }
    leaderEpoch = LeaderEpochs.epoch(at: time)
    // A client with an earlier epoch has got it before a backup of version 1.0 was restored.
    if !list.isEmpty { list[list.count - 1].leaderEpoch = leaderEpoch }
  }

  /// For the first entry of a term, before `begin`.
  mutating func raiseLeaderEpoch(with first: FrameHeader, after tail: LogTail) {
    if leaderEpoch > 0 { leaderEpoch = LeaderEpochs.next(after: leaderEpoch, tail, first) }
  }

  // MARK: What clients hold

  package var current: UInt64 { list.last?.id ?? 0 }

  /// A number that no other entry of any history has: for producer ids and cursor revisions.
  /// - Parameter index: an entry of the current history.
  package func number(of index: UInt64) -> UInt64 { current &+ index &- (list.last?.index ?? 0) }

  /// Whether no history begins between these numbers of entries.
  func areOfOneHistory(_ numbers: ClosedRange<UInt64>) -> Bool {
    !list.contains { $0.id > numbers.lowerBound && $0.id <= numbers.upperBound }
  }

  /// Whether a producer id was given out in an earlier history. It may have lost a transaction, so it can have no other.
  package func fences(producer: UInt64) -> Bool { producer < current }

  /// The history of an entry.
  package func id(ofEntry index: UInt64) -> UInt64 {
    list.last { index >= $0.openIndex ?? $0.index }?.id ?? 0
  }

  /// The history of the record before `offset`.
  /// - Parameter log: id of a named log; 0 for the default log.
  package func id(before offset: UInt64, of log: UInt64) -> UInt64 {
    list.last { offset > $0.start(in: log) }?.id ?? 0
  }

  /// Whether the record before `offset` was appended in an earlier history.
  func isEarlier(before offset: UInt64, of log: UInt64) -> Bool {
    list.last.map { offset <= $0.ends[log] ?? 0 } ?? false
  }

  /// - Parameter log: nil for the default log.
  package func leaderEpochs(of log: NamedLog?) -> LeaderEpochs {
    LeaderEpochs(
      cluster: leaderEpoch, created: log?.created ?? 0,
      histories: list.map { ($0.leaderEpoch, $0.start(in: log?.id ?? 0)) })
  }

  /// Whether a consumer has reached `offset` in a batch with records that were given up.
  /// - Parameter held: the history of the batch's end. Its earlier records may be of the histories before that one.
  package func isAbandoned(batch held: UInt64, at offset: UInt64, of log: UInt64) -> Bool {
    let isKept = list.contains { $0.id == held }
    return Self.isAbandoned(held, own: id(before: offset, of: log), isReached: !isKept)
  }

  /// Whether a reader has read records that were given up.
  /// - Parameters:
  ///   - held: the history that the reader got with its offset or position.
  ///   - own: the history of the same place on this server.
  ///   - isReached: whether this server has applied that place. Until then, the answer false can change.
  package static func isAbandoned(_ held: UInt64, own: UInt64, isReached: Bool) -> Bool {
    held != unknown && own != unknown && (isReached ? held != own : held < own)
  }
}
