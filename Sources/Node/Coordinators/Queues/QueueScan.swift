import ClusterProtocol
package import CommitLog
import Jobs
import LogState
import Protobuf
import Replication

/// One step of reading a queue's two logs, as of one applied entry. It reads jobs only after all notes, so a job is never
/// judged without the end of an earlier one with its id.
package final class QueueScan: CoordinatorRead, @unchecked Sendable {
  /// A reader's way through one of the logs.
  struct Pass {
    let log: PartTree
    let offsets: Range<UInt64>
    var cursor: LogCursor
    var count: UInt64 = 0

    init(_ log: NamedLog, from cursor: LogCursor) {
      (self.log, self.cursor) = (log.parts, cursor)
      offsets = cursor.nextOffset..<max(cursor.nextOffset, log.stableEnd)
    }

    /// A reader passes over records that a newer state has removed, once packing has dropped them.
    var hasSkipped: Bool {
      log.removed.keptCount(in: offsets.lowerBound..<cursor.nextOffset) != count
    }
  }

  /// The most records to read on the event loop.
  private static let maxRecordsOnLoop: Int = 512
  private static let readBytes: Int = 128 << 10

  package let queue: UInt64
  /// Whether it collects the plain jobs.
  let takesPlain: Bool
  /// Nil if it collects only the plain jobs.
  private(set) var notePass: Pass?
  private(set) var jobPass: Pass
  private(set) var notes: [(note: JobNote, place: RecordPlace)] = []
  private(set) var plain: [WaitingJob] = []
  /// The jobs with an id or a delay, the plain ones before `plainStart`, and their timestamps.
  private(set) var others: [(job: WaitingJob, written: UInt64)] = []
  package private(set) var failure: CommitLogError?
  private let settings: QueueSettings
  private let plainStart: UInt64
  /// Large ones count several times.
  private let maxRecords: Int

  init(
    _ settings: QueueSettings, jobs: Pass, notes: Pass?, takesPlain: Bool, plainStart: UInt64,
    maxRecords: Int
  ) {
    self.plainStart = plainStart
    (queue, self.settings, self.takesPlain) = (jobs.log.log, settings, takesPlain)
    (jobPass, notePass, self.maxRecords) = (jobs, notes, maxRecords)
  }

  var isUsable: Bool { failure == nil && !jobPass.hasSkipped && notePass?.hasSkipped != true }

  package func perform(_ reader: LogReader<some Disk>, reach: Reach) -> Bool {
    var left: Int = reach == .memory ? min(maxRecords, Self.maxRecordsOnLoop) : maxRecords
    do throws(CommitLogError) {
      if var pass = notePass {
        defer { notePass = pass }
        guard try read(&pass, reader, reach, left: &left, add(note:at:)) else {
          return reach != .memory
        }
      }
      var pass: Pass = jobPass
      defer { jobPass = pass }
      return try read(&pass, reader, reach, left: &left, add(job:at:)) || reach != .memory
    } catch {
      if error == .needsStore, reach < .bucket { return false }
      failure = error
      return true
    }
  }

  /// Returns whether the pass is complete.
  private func read(
    _ pass: inout Pass, _ reader: LogReader<some Disk>, _ reach: Reach, left: inout Int,
    _ add: (UnsafeRawBufferPointer, RecordPlace) -> Void
  ) throws(CommitLogError) -> Bool {
    while pass.cursor.nextOffset < pass.offsets.upperBound {
      guard left > 0 else { return false }
      var (cursor, count, bytes): (LogCursor, Int, Int) = (pass.cursor, 0, 0)
      let outcome: ReadOutcome = try reader.read(
        &cursor, of: pass.log, limit: pass.offsets.upperBound, maxRecords: left,
        maxBytes: Self.readBytes, reach: reach
      ) { (run: RecordRun) -> Void in
        let part: PartHeader = reader.lastPart
        for record in StoredRecords(run) {
          let share: UInt64 = part.bytes(ofRecord: record.offset, size: record.field.count)
          add(record.content, RecordPlace(offset: record.offset, bytes: UInt32(clamping: share)))
        }
        (count, bytes) = (run.count, run.bytes.count)
      }
      (pass.cursor, pass.count) = (cursor, pass.count + UInt64(count))
      left -= max(count, bytes / 512)
      guard outcome == .run else { return outcome == .atEnd }
    }
    return true
  }

  private func add(note record: UnsafeRawBufferPointer, at place: RecordPlace) {
    guard var note = JobNote(stored: record) else {
      return failure = .corrupt(
        file: "the notes of the queue with id \(queue)", position: 0, offset: place.offset,
        what: "the note cannot be decoded")
    }
    note.error = ""
    notes.append((note, place))
  }

  private func add(job record: UnsafeRawBufferPointer, at place: RecordPlace) {
    let headers = JobHeaders(record)
    if headers.id == nil, headers.due == nil, place.offset >= plainStart {
      if takesPlain { plain.append(settings.job(headers, at: place)) }
    } else if notePass != nil {
      others.append((settings.job(headers, at: place), headers.written))
    }
  }
}

extension JobNote {
  /// - Parameter record: an encoded log.v1.Record, which begins with its value unless that is empty.
  fileprivate init?(stored record: UnsafeRawBufferPointer) {
    var reader = WireReader(record)
    do throws(ProtobufError) {
      guard case .length(1)? = try reader.next() else { return nil }
      try self.init(reading: reader.content())
    } catch {
      return nil
    }
  }
}
