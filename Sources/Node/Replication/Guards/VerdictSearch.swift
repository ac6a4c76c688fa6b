import ClusterProtocol
package import CommitLog
package import Indexing
package import LogState
import Mutants
import Terms

/// Searches a server's indexes for the ids and guards of one write, in bounded steps: see `WriteCheck`.
///
/// The ids of all its requests come first. If one exists, the guards do not matter. It is a value, so a step can run on a copy.
package struct VerdictSearch: Sendable {
  package enum Progress: Sendable {
    case finished
    /// The next step may have to wait for the disk.
    case unfinished
    /// A record with one of the terms is in an open transaction. Search anew after its end.
    case open(offset: UInt64, log: UInt64)
  }

  /// A record of the write that has an id.
  private struct Identified: Sendable {
    /// In its request.
    let place: Int
    let content: RecordContent
    /// A stored record with this id; if there are several, the most similar one.
    var found: (offset: UInt64, likeness: RecordContent.Likeness)?
  }

  private struct Request: Sendable {
    /// Nil unless this server knows it as an indexed log.
    var log: AppliedLog?
    let count: Int
    var ids: [[UInt8]: Identified] = [:]
    var verdict: Verdict
  }

  private struct Task: Sendable {
    let request: Int
    let isForIDs: Bool
    var search: TermSearch
    /// Set if the task counts the history of the guard at this place: see `RecentRemovals`.
    var recount: (place: Int, records: UInt64)?
  }

  /// So many ids are still quick enough for an event loop.
  private static let idsPerTask: Int = 32

  /// Whether a conflict of ids that it has found may as well be a repeat: other headers differ, or companions may be gone.
  package private(set) var mayBeRepeat: Bool = false
  private let logs: LogTable
  private var requests: [Request] = []
  /// The last one is next.
  private var tasks: [Task] = []
  /// Only for a write with ids, and other records. It runs if all ids exist.
  private var companions: CompanionSearch?

  /// - Parameter batch: has only this write. Each of its requests has a `WriteCheck`.
  /// - Parameter entry: the last one that `logs` reflects, which is committed.
  /// - Parameter knownJobs: by request, the offsets of jobs whose ids their queue remembers.
  package init(
    _ batch: AppendBatch, in logs: LogTable, history: UInt64, entry: UInt64,
    knownJobs: [Int: [UInt64]] = [:]
  ) {
    self.logs = logs
    var guardTasks: [Task] = []
    var countTasks: [Task] = []
    for written in batch.atomicRequests {
      let guards: [WriteCheck.Guard] = written.check?.guards ?? []
      var request: Request = Request(count: written.records.count, verdict: Verdict())
      request.verdict.guards = written.check?.verdict.guards ?? []
      request.verdict.offsets = knownJobs[requests.count] ?? []
      defer { requests.append(request) }
      guard let named = written.log.flatMap({ logs[$0] }), named.isIndexed else { continue }
      let offsets: Range<UInt64> = named.offsets
      request.log = AppliedLog(named, history: history, entry: entry)
      (request.verdict.log, request.verdict.history) = (named.id, history)
      request.verdict.end = offsets.upperBound
      let ids: [RecordTerm] = Self.note(idsOf: written.records, in: &request)
      for start in stride(from: 0, to: ids.count, by: Self.idsPerTask) {
        let terms: TermSet = TermSet(Array(ids[start...].prefix(Self.idsPerTask)))
        var search: TermSearch = TermSearch(terms, in: offsets)
        search.maxRecords = Self.idsPerTask
        tasks.append(Task(request: requests.count, isForIDs: true, search: search))
      }
      if !Mutant.idsIgnoreRecentTerms.isOn { Self.watch(ids, in: &request.verdict) }
      // A first search leaves erasures to the leader, which mostly remembers them.
      if written.check?.verdict.log == named.id {
        countTasks += Self.recounts(guards, request.verdict, in: named, for: requests.count)
      }
      for each in guards {
        Self.watch(each.terms.terms, in: &request.verdict)
        let after: Range<UInt64> = (each.origin.offset..<UInt64.max).clamped(to: offsets)
        var search: TermSearch = TermSearch(each.terms, in: after)
        search.maxRecords = 1
        guardTasks.append(Task(request: requests.count, isForIDs: false, search: search))
      }
    }
    if requests.contains(where: { !$0.ids.isEmpty }),
      requests.contains(where: { $0.ids.count < $0.count })
    {
      companions = CompanionSearch(batch.atomicRequests, without: Set(knownJobs.keys), in: logs)
    }
    let isFlawed: Bool = requests.contains { $0.verdict.finding == .repeatedID }
    // A conflict ends the search, and the leader would ask for the counts again.
    guardTasks = (countTasks + guardTasks).reversed()
    tasks = isFlawed ? [] : tasks.isEmpty ? guardTasks : guardTasks + tasks
    if Mutant.guardsBeforeIDs.isOn { tasks.reverse() }
  }

  private static func recounts(
    _ guards: [WriteCheck.Guard], _ verdict: Verdict, in log: NamedLog, for request: Int
  ) -> [Task] {
    zip(guards, verdict.guards).enumerated().compactMap { (place, pair) -> Task? in
      let origin: GuardOrigin = pair.1
      guard origin.records > 0, origin.erasures > 0, origin.erasures <= log.erasures,
        origin.offset <= log.offsets.upperBound
      else { return nil }
      var search: TermSearch = TermSearch(pair.0.terms, in: 0..<origin.offset)
      search.maxBytes = 1 << 20
      return Task(request: request, isForIDs: false, search: search, recount: (place, 0))
    }
  }

  /// If the count is the guard's, the guard is as good as one that was read from this state.
  private mutating func note(count records: UInt64, ofGuard place: Int, in number: Int) {
    var origin: GuardOrigin = requests[number].verdict.guards[place]
    if origin.records == records + 1 || Mutant.guardIgnoresCount.isOn,
      let log = logs[id: requests[number].verdict.log]
    {
      origin.erasures = log.erasures + 1
    } else {
      origin.records = 0
    }
    requests[number].verdict.guards[place] = origin
  }

  /// Has the leader look for these terms among the records after the verdict's end.
  private static func watch(_ terms: [RecordTerm], in verdict: inout Verdict) {
    for term in terms {
      verdict.hashes.append(term.bytes.withUnsafeBytes { RecentTerms.hash(term.kind, $0) })
    }
  }

  @_specialize(where D == LinuxDisk)
  package mutating func step<D: Disk>(
    _ indexes: TermIndexes<D>, _ reader: LogReader<D>, reach: Reach
  ) throws(CommitLogError) -> Progress {
    let progress: Progress = try searchTerms(indexes, reader, reach: reach)
    guard case .finished = progress, var search = companions,
      let first = requests.firstIndex(where: { $0.verdict.finding == .duplicate }),
      let log = requests[first].log, let anchor = requests[first].verdict.witnesses.first
    else { return progress }
    var offsets: [[UInt64]] = requests.map(\.verdict.offsets)
    let outcome: CompanionSearch.Progress = try search.step(
      &offsets, anchor: (log, anchor), indexes, reader, reach: reach)
    for number in requests.indices { requests[number].verdict.offsets = offsets[number] }
    companions = outcome == .unfinished ? search : nil
    if outcome == .different || outcome == .doubtful { conflict(withIDAt: anchor, of: first) }
    mayBeRepeat = outcome == .doubtful
    return outcome == .unfinished ? .unfinished : .finished
  }

  private mutating func searchTerms<D: Disk>(
    _ indexes: TermIndexes<D>, _ reader: LogReader<D>, reach: Reach
  ) throws(CommitLogError) -> Progress {
    // A task costs an event loop little, but a write can have hundreds.
    for _ in 0..<(reach == .memory ? 8 : 64) {
      guard let (number, isForIDs) = tasks.last.map({ ($0.request, $0.isForIDs) }),
        let log = requests[number].log
      else { return .finished }
      let last: Int = tasks.count - 1
      let progress: TermSearch.Progress = try tasks[last].search.step(
        in: log, indexes, reader, reach: reach)
      for match in tasks[last].search.takeMatches() {
        let id: UInt64 = requests[number].verdict.log
        if OpenOffsets(in: id, of: logs).producer(at: match.offset) != nil,
          !Mutant.conflictOnOpenRecord.isOn
        {
          if Mutant.verdictIgnoresOpenRecords.isOn { continue }
          return .open(offset: match.offset, log: id)
        }
        guard tasks[last].recount == nil else {
          tasks[last].recount?.records += 1
          continue
        }
        guard isForIDs else { return conflict(with: match, of: tasks[last]) }
        Self.note(match, in: &requests[number])
      }
      guard progress != .unfinished else { return .unfinished }
      guard progress == .finished else { continue }
      if let (place, records) = tasks.removeLast().recount {
        note(count: records, ofGuard: place, in: number)
      }
      if isForIDs, tasks.last?.isForIDs != true, judgeIDs() { tasks = [] }
    }
    return tasks.isEmpty ? .finished : .unfinished
  }

  /// The requests of the write that have only jobs with ids.
  package func jobs(of batch: AppendBatch) -> [(request: Int, queue: String, ids: [[UInt8]])] {
    batch.atomicRequests.enumerated().compactMap { number, written in
      guard let queue = written.log, logs[queue]?.isQueue == true else { return nil }
      var (rest, ids): (BatchRecords, [[UInt8]]) = (written.records, [])
      while let record = rest.next() { ids += RecordContent(record).ids.prefix(1) }
      return ids.count == written.records.count ? (number, queue, ids) : nil
    }
  }

  /// Gives the requests their verdicts, when the search has finished.
  package func attach(to batch: AppendBatch) {
    for (written, request) in zip(batch.atomicRequests, requests) {
      written.check?.verdict = request.verdict
    }
  }

  private mutating func conflict(with match: TermSearch.Match, of task: Task) -> Progress {
    let term: RecordTerm? = match.record.withUnsafeBytes(task.search.terms.firstMatch)
    requests[task.request].verdict.finding = term?.kind == .tag ? .tag : .key
    requests[task.request].verdict.witnesses = [match.offset]
    tasks = []
    return .finished
  }

  // MARK: Ids

  /// Returns them in the order of the records.
  private static func note(idsOf records: BatchRecords, in request: inout Request) -> [RecordTerm] {
    var (rest, ids): (BatchRecords, [RecordTerm]) = (records, [])
    while let record = rest.next() {
      RecordTerm.forEach(in: record.headers) { kind, bytes in
        guard kind == .id else { return }
        let (id, place): ([UInt8], Int) = ([UInt8](bytes), records.count - rest.count - 1)
        let own = Identified(place: place, content: RecordContent(record))
        if request.ids.updateValue(own, forKey: id) != nil { request.verdict.finding = .repeatedID }
        ids.append(RecordTerm(.id, id))
      }
    }
    return ids
  }

  private static func note(_ match: TermSearch.Match, in request: inout Request) {
    let stored = RecordContent(encoded: match.record)
    for id in stored.ids {
      guard let own = request.ids[id] else { continue }
      let likeness: RecordContent.Likeness = own.content.likeness(
        to: stored, ignoresValue: Mutant.duplicateIgnoresValues.isOn)
      if own.found.map({ $0.likeness < likeness }) ?? true {
        request.ids[id]?.found = (match.offset, likeness)
      }
    }
  }

  /// The leader still has to know that no other id was appended meanwhile. The guards no longer matter.
  private mutating func conflict(withIDAt offset: UInt64, of request: Int) {
    for number in requests.indices {
      var verdict: Verdict = requests[number].verdict
      verdict.hashes = Array(verdict.hashes.prefix(requests[number].ids.count))
      (verdict.finding, verdict.witnesses) = number == request ? (.id, [offset]) : (.nothing, [])
      verdict.offsets = []
      requests[number].verdict = verdict
    }
  }

  /// Sets the findings, when all ids are searched. Returns whether any of them exists.
  private mutating func judgeIDs() -> Bool {
    let all: [[Identified]] = requests.map { $0.ids.values.sorted { $0.place < $1.place } }
    let found: [(request: Int, offset: UInt64, likeness: RecordContent.Likeness)] = all.enumerated()
      .flatMap {
        number, ids in ids.compactMap(\.found).map { (number, $0.offset, $0.likeness) }
      }
    guard let first = found.min(by: { $0.likeness < $1.likeness }) else { return false }
    let hasAll: Bool = found.count == all.reduce(0) { $0 + $1.count }
    guard first.likeness == .same, hasAll else {
      mayBeRepeat = hasAll && first.likeness == .otherHeaders
      conflict(withIDAt: first.offset, of: first.request)
      return true
    }
    for (number, ids) in all.enumerated() {
      guard let first = ids.first, let anchor = first.found?.offset else { continue }
      // `CompanionSearch` checks the offsets of the records without an id.
      let start: UInt64 = anchor - min(anchor, UInt64(first.place))
      var offsets: [UInt64] = Array(start..<start + UInt64(requests[number].count))
      for own in ids { offsets[own.place] = own.found?.offset ?? 0 }
      requests[number].verdict.finding = .duplicate
      requests[number].verdict.witnesses = ids.compactMap(\.found?.offset)
      requests[number].verdict.offsets = offsets
    }
    return true
  }
}
