package import CommitLog
package import Indexing
package import LogState
import Terms

/// Searches the leader's indexes for the ids of a worker's outputs, in bounded steps: see `OutputVerdict`.
///
/// An output repeats a record with its id if both have the same key, value and tags. Other headers do not count, since a worker
/// often stamps its outputs with a time or an attempt. It is a value, so a step can run on a copy.
package struct OutputSearch: Sendable {
  /// An output whose id belongs to a record that differs.
  package struct Conflict: Sendable {
    /// The place of its request among the outputs.
    package let request: Int
    /// Its place in that request.
    package let place: Int
    package let log: String
    /// That of the stored record; nil if the other one is an earlier output.
    package let offset: UInt64?
  }

  private struct Output: Sendable {
    let request: Int
    let place: Int
    let content: RecordContent
    /// A stored record with its id; if there are several, one that it repeats.
    var found: (offset: UInt64, isSame: Bool)?
  }

  private struct Log: Sendable {
    let name: String
    let applied: AppliedLog
    /// By id, in their order.
    var outputs: [[UInt8]: [Output]] = [:]
  }

  private static let idsPerSearch: Int = 256

  private let table: LogTable
  /// By id.
  private var logs: [UInt64: Log] = [:]
  /// The last one is next.
  private var searches: [(log: UInt64, search: TermSearch)] = []

  /// Nil if no output has an id that an index checks.
  /// - Parameter numbers: the places of the requests that count.
  /// - Parameter entry: the last one that `table` reflects, which is committed.
  package init?(
    _ requests: [AppendBatch.AtomicRequest], numbers: some Sequence<Int>, in table: LogTable,
    history: UInt64, entry: UInt64
  ) {
    self.table = table
    for number in numbers {
      guard let log = requests[number].log.flatMap({ table[$0] }), log.isIndexed, !log.compacts
      else { continue }
      var rest: BatchRecords = requests[number].records
      while let record = rest.next() {
        guard let id = record.id else { continue }
        let place: Int = requests[number].records.count - rest.count - 1
        logs[
          log.id,
          default: Log(name: log.name, applied: AppliedLog(log, history: history, entry: entry))
        ]
        .outputs[id, default: []]
        .append(Output(request: number, place: place, content: RecordContent(record)))
      }
    }
    guard !logs.isEmpty else { return nil }
    for (id, log) in logs.sorted(by: { $0.key < $1.key }) {
      let ids: [RecordTerm] = TermSet(log.outputs.keys.map { RecordTerm(.id, $0) }).terms
      for start in stride(from: 0, to: ids.count, by: Self.idsPerSearch) {
        let terms = TermSet(Array(ids[start...].prefix(Self.idsPerSearch)))
        var search = TermSearch(terms, in: log.applied.offsets)
        search.maxBytes = 1 << 20
        searches.append((id, search))
      }
    }
  }

  @_specialize(where D == LinuxDisk)
  package mutating func step<D: Disk>(
    _ indexes: TermIndexes<D>, _ reader: LogReader<D>, reach: Reach
  )
    throws(CommitLogError) -> VerdictSearch.Progress
  {
    guard let id = searches.last?.log, let log = logs[id]?.applied else { return .finished }
    let last: Int = searches.count - 1
    let progress: TermSearch.Progress = try searches[last].search.step(
      in: log, indexes, reader, reach: reach)
    let open = OpenOffsets(in: id, of: table)
    for match in searches[last].search.takeMatches() {
      guard open.producer(at: match.offset) == nil else {
        return .open(offset: match.offset, log: id)
      }
      note(RecordContent(encoded: match.record), at: match.offset, of: id)
    }
    if progress == .finished { searches.removeLast() }
    return searches.isEmpty ? .finished : .unfinished
  }

  /// When the search has finished, in the order of the outputs.
  package var conflicts: [Conflict] {
    var all: [Conflict] = []
    for log in logs.values {
      for outputs in log.outputs.values {
        for output in outputs
        where !(output.found?.isSame ?? output.content.isRepeat(of: outputs[0].content)) {
          all.append(
            Conflict(
              request: output.request, place: output.place, log: log.name,
              offset: output.found?.offset))
        }
      }
    }
    return all.sorted { ($0.request, $0.place) < ($1.request, $1.place) }
  }

  /// When the search has finished without conflicts, by the places of the requests.
  package var verdicts: [Int: OutputVerdict] {
    var verdicts: [Int: OutputVerdict] = [:]
    for log in logs.values {
      var found: [Int: (hashes: [UInt32], repeats: [Int: UInt64])] = [:]
      for (id, outputs) in log.outputs {
        let hash: UInt32 = id.withUnsafeBytes { RecentTerms.hash(.id, $0) }
        for output in outputs {
          found[output.request, default: ([], [:])].hashes.append(hash)
          found[output.request]?.repeats[output.place] = output.found?.offset
        }
      }
      for (request, own) in found {
        verdicts[request] = OutputVerdict(
          log: log.applied.id, history: log.applied.history, end: log.applied.offsets.upperBound,
          hashes: own.hashes, repeats: own.repeats)
      }
    }
    return verdicts
  }

  private mutating func note(_ stored: RecordContent, at offset: UInt64, of log: UInt64) {
    for id in stored.ids {
      guard var outputs = logs[log]?.outputs[id] else { continue }
      for place in outputs.indices where outputs[place].found?.isSame != true {
        outputs[place].found = (offset, outputs[place].content.isRepeat(of: stored))
      }
      logs[log]?.outputs[id] = outputs
    }
  }
}

extension RecordContent {
  fileprivate func isRepeat(of other: RecordContent) -> Bool { likeness(to: other) != .different }
}
