import ClusterProtocol
import CommitLog
import Indexing
import Jobs
import LogState
import QueueCoordinator
import Replication
import Terms

/// The records that an erasure has found in one log, with all that their removal needs.
struct ErasureFinding {
  /// The most runs in one of `chunks`. An entry rewrites their pages of the deletion vector, on the event loop of each server.
  private static let maxRuns: Int = 16_384

  let target: ErasureScope.Target
  /// If the log is compacted and the request names it: for each key, the last of these records that has it.
  private(set) var lastOfKeys: [[UInt8]: (offset: UInt64, logTime: UInt64)] = [:]
  /// Collected only in an indexed log, whose guards need them.
  private(set) var terms: ErasedTerms
  /// Only in a queue.
  private(set) var jobs: [JobChangeStep.Candidate] = []
  var missed: MissedChange?
  /// The keys whose earlier values go too, each with the offset of its latest record.
  var endedKeys: [[UInt8]: UInt64] = [:]
  /// By the place of a term of the request: how many of the records have it.
  var matches: [Int: UInt64] = [:]
  /// Those of earlier erasures in this log. They go like other records, but do not count.
  var tombstones: DeletionVector = .init()
  private var full: [DeletionVector] = []
  private var runs: [DeletionVector.Run] = []
  private let queue: QueueSettings?

  init(in target: ErasureScope.Target) {
    self.target = target
    terms = ErasedTerms(isKnown: target.applied.isIndexed)
    queue = target.log?.settings.queue
  }

  /// The records, in the order of their offsets.
  var chunks: [DeletionVector] { runs.isEmpty ? full : full + [DeletionVector(runs)] }
  var isEmpty: Bool { runs.isEmpty && full.isEmpty }
  /// The offset after the last record.
  var end: UInt64 { chunks.last?.end ?? 0 }

  var records: DeletionVector {
    chunks.reduce(into: DeletionVector()) { $0.add($1, in: 0..<UInt64.max) }
  }

  /// Adds a record that comes after all so far.
  mutating func add(_ hit: ErasureSearch.Hit) {
    runs.append(hit.run)
    if runs.count == Self.maxRuns { full.append(DeletionVector(exchange(&runs, with: []))) }
    let keepsKeys: Bool = target.isNamed && target.log?.compacts == true
    hit.withContent { content in
      if keepsKeys || target.applied.isIndexed {
        RecordTerm.forEach(in: content) { kind, bytes in
          terms.add(kind, bytes)
          if keepsKeys, kind == .key { lastOfKeys[[UInt8](bytes)] = (hit.offset, hit.logTime) }
        }
      }
      guard let queue else { return }
      let headers = JobHeaders(content)
      let place = RecordPlace(
        offset: hit.offset, bytes: UInt32(clamping: hit.run.bytes))
      let job: WaitingJob = queue.job(headers, at: place, start: min(headers.written, hit.logTime))
      jobs.append(JobChangeStep.Candidate(hit.offset, job: job))
    }
  }

  func tombstoneCount(in chunk: DeletionVector) -> UInt64 {
    tombstones.runs().reduce(0) { $0 + chunk.count(in: $1.offsets) }
  }

  /// Drops the records from this offset on.
  mutating func drop(from end: UInt64) {
    full = chunks.compactMap { (chunk) -> DeletionVector? in
      var kept = DeletionVector()
      kept.add(chunk, in: 0..<end)
      return kept.isEmpty ? nil : kept
    }
    runs = []
    jobs.removeAll { $0.offset >= end }
    if missed?.end ?? 0 > end { missed = nil }
  }
}
