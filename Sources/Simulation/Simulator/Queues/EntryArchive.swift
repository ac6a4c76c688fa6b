import ClusterProtocol
import CommitLog
import Jobs
import LogState
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// When each entry was made, and its records for queues and guards. Cleaning may take those from all disks before a checker reads them.
final class EntryArchive {
  struct Stamp {
    /// Simulated time.
    let time: UInt64
    /// Nil if the leader did not know it. With `JobBook.usesTrueTime`, the checker puts the true time here.
    var clusterTime: UInt64?
    var logTime: UInt64 = 0
  }

  struct Stored {
    let record: Record
    /// As a cancellation names it; nil outside a queue.
    let job: WaitingJob?
    /// Its share of its log's bytes.
    let bytes: UInt64
  }

  private struct Key: Hashable {
    let index: UInt64
    let term: UInt64
    let checksum: UInt32
    var log: UInt64 = 0
  }

  private var stamps: [Key: Stamp] = [:]
  private var records: [Key: [Stored]] = [:]

  /// The first server to have an entry is the leader that has made it.
  func noteAppended(_ header: FrameHeader, by replica: Replica<SimulatedDisk>) {
    let key = Key(index: header.index, term: header.term, checksum: header.bodyChecksum)
    guard stamps[key] == nil else { return }
    stamps[key] = Stamp(
      time: replica.now.nanoseconds - Plan.second, clusterTime: replica.time(at: replica.now),
      logTime: header.logTime)
  }

  func noteWrites(_ jobs: [DiskJob], of replica: Replica<SimulatedDisk>) {
    for case .write(let frames, _, _) in jobs {
      for place in 0..<frames.frames {
        let header: FrameHeader = frames.header(place)
        var found: [Key: [Stored]] = [:]
        frames.namedRecords(place) { part, run in
          let key = Key(
            index: header.index, term: header.term, checksum: header.bodyChecksum, log: part.log)
          // A later entry may have deleted the log already.
          let log: NamedLog? = replica.latest.logs[id: part.log]
          guard records[key] == nil,
            log.map({ JobBook.owns($0.name) || $0.name == GuardClients.log }) != false
          else { return }
          found[key, default: []] += zip(run.decoded, StoredRecords(run)).map { record, encoded in
            let bytes: UInt64 = part.bytes(ofRecord: record.offset, size: encoded.field.count)
            let place = RecordPlace(offset: record.offset, bytes: UInt32(bytes))
            return Stored(
              record: record, job: log?.settings.queue?.job(JobHeaders(encoded.content), at: place),
              bytes: bytes)
          }
        }
        records.merge(found) { old, _ in old }
      }
    }
  }

  /// Nil for an entry of a tool.
  func stamp(of entry: Oracle.Fingerprint, at index: UInt64) -> Stamp? {
    stamps[Key(index: index, term: entry.term, checksum: entry.checksum)]
  }

  func records(of log: UInt64, in entry: Oracle.Fingerprint, at index: UInt64) -> [Stored] {
    records[Key(index: index, term: entry.term, checksum: entry.checksum, log: log)] ?? []
  }
}
