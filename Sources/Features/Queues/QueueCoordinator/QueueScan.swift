package import ClusterProtocol
package import CommitLog
import Jobs
import LogState
import Protobuf
import Raft
import Replication

/// One step of reading a queue's two logs, as of one applied entry. It reads jobs only after all notes, so a job is never
/// judged without the end of an earlier one with its id.
package final class QueueScan: CoordinatorRead, @unchecked Sendable {
  /// The queue as of an applied entry of this leader's term.
  struct Source {
    let jobs: NamedLog
    let notes: NamedLog
    /// With the defaults.
    let settings: QueueSettings
    let schedules: SortedMap<String, QueueSchedule>
    let clock: JobClock
    let began: Instant

    var end: QueueMark { QueueMark(jobs: jobs.stableEnd, notes: notes.stableEnd) }
  }

  struct FoundNote {
    /// Without its error, unless a schedule may have to write it again. Its `until` counts from `start`.
    let note: JobNote
    let place: RecordPlace
    let start: UInt64
  }

  /// A reader's way through one of the logs.
  struct Pass {
    let log: PartTree
    let offsets: Range<UInt64>
    var cursor: LogCursor
    var count: UInt64 = 0

    init(_ log: NamedLog, from cursor: LogCursor, upTo limit: UInt64 = .max) {
      (self.log, self.cursor) = (log.parts, cursor)
      offsets = cursor.nextOffset..<max(cursor.nextOffset, min(limit, log.stableEnd))
    }

    /// A reader passes over records that a newer state has removed, once packing has dropped them.
    var hasSkipped: Bool {
      log.removed.keptCount(in: offsets.lowerBound..<cursor.nextOffset) != count
    }
  }

  /// The most records to read on the event loop.
  private static let maxRecordsOnLoop: Int = 512
  private static let readBytes: Int = 128 << 10

  let source: Source
  /// Nil if it collects only the plain jobs.
  private(set) var notePass: Pass?
  private(set) var jobPass: Pass
  private(set) var notes: [FoundNote] = []
  private(set) var plain: [WaitingJob] = []
  /// The jobs with an id or a delay, the plain ones before `plainStart`, and when each was written at the earliest.
  private(set) var others: [(job: WaitingJob, written: UInt64)] = []
  /// The latest time at which one of their delays or windows begins, and whether `JobClock` had to guess one.
  private(set) var latestStart: UInt64 = 0
  private(set) var hasGuessed: Bool = false
  /// If it has stopped or failed at evicted records: where those on this disk begin.
  private(set) var localStart: QueueMark?
  package private(set) var failure: CommitLogError?
  private let takesPlain: Bool
  private let plainStart: UInt64
  /// Large ones count several times.
  private let maxRecords: Int
  private let stopsAtBucket: Bool
  private lazy var scheduledJobs: Set<UInt64> = Set(source.schedules.values.map(\.lastJob))

  init(
    _ source: Source, jobs: LogCursor, upTo limit: UInt64, notes: LogCursor?, takesPlain: Bool,
    plainStart: UInt64, maxRecords: Int, stopsAtBucket: Bool
  ) {
    self.source = source
    jobPass = Pass(source.jobs, from: jobs, upTo: limit)
    notePass = notes.map { Pass(source.notes, from: $0) }
    self.takesPlain = takesPlain
    self.plainStart = plainStart
    self.maxRecords = maxRecords
    self.stopsAtBucket = stopsAtBucket
  }

  package var queue: UInt64 { source.jobs.id }
  /// Whether it has failed because the whole bucket is out of reach, and not at a lost object.
  var hasMetOutage: Bool { if case .remote(_, false, _)? = failure { true } else { false } }
  var isUsable: Bool { failure == nil && !jobPass.hasSkipped && notePass?.hasSkipped != true }

  package func perform(_ reader: LogReader<some Disk>, reach: Reach) -> Bool {
    var left: Int = reach == .memory ? min(maxRecords, Self.maxRecordsOnLoop) : maxRecords
    let limited: Reach = stopsAtBucket ? min(reach, .disk) : reach
    do throws(CommitLogError) {
      if var pass = notePass {
        defer { notePass = pass }
        guard try read(&pass, reader, limited, left: &left, add(note:at:logTime:)) else {
          return reach != .memory
        }
      }
      var pass: Pass = jobPass
      defer { jobPass = pass }
      return try read(&pass, reader, limited, left: &left, add(job:at:logTime:)) || reach != .memory
    } catch {
      if error == .needsStore, reach < (stopsAtBucket ? .disk : .bucket) { return false }
      if error != .needsStore || !stopsAtBucket { failure = error }
      if error == .needsStore || error.isRemote { localStart = findLocalStart(reader.local) }
      return true
    }
  }

  /// Both offsets are at the same entry, so a job from there on has no earlier note.
  private func findLocalStart(_ reader: LogReader<some Disk>) -> QueueMark {
    let entry: UInt64 = reader.engine.evictedThrough + 1
    func first(of log: NamedLog, from offset: UInt64) throws(CommitLogError) -> UInt64 {
      let rest: Range<UInt64> = offset..<max(offset, log.stableEnd)
      let found: UInt64 = try reader.firstOffset(of: log.parts, in: rest, fromEntry: entry)
      return min(found, rest.upperBound)
    }
    do throws(CommitLogError) {
      return QueueMark(
        jobs: try first(of: source.jobs, from: jobPass.cursor.nextOffset),
        notes: try first(of: source.notes, from: notePass?.cursor.nextOffset ?? .max))
    } catch {
      return source.end
    }
  }

  /// Returns whether the pass is complete.
  private func read(
    _ pass: inout Pass, _ reader: LogReader<some Disk>, _ reach: Reach, left: inout Int,
    _ add: (UnsafeRawBufferPointer, RecordPlace, _ logTime: UInt64) -> Void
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
          let place = RecordPlace(offset: record.offset, bytes: UInt32(clamping: share))
          add(record.content, place, part.logTime)
        }
        (count, bytes) = (run.count, run.bytes.count)
      }
      (pass.cursor, pass.count) = (cursor, pass.count + UInt64(count))
      left -= max(count, bytes / 512)
      guard outcome == .run else { return outcome == .atEnd }
    }
    return true
  }

  private func add(note record: UnsafeRawBufferPointer, at place: RecordPlace, logTime: UInt64) {
    guard case (var note, let stamp)? = JobNote.decode(stored: record) else {
      return failure = .corrupt(
        file: "the notes of the queue with id \(queue)", position: 0, offset: place.offset,
        what: "the note cannot be decoded")
    }
    let start: UInt64 = start(stamp: stamp, logTime: logTime)
    if note.fate != .waiting || !scheduledJobs.contains(note.offset &+ 1) { note.error = "" }
    note.move(from: stamp, to: start)
    notes.append(FoundNote(note: note, place: place, start: start))
  }

  private func add(job record: UnsafeRawBufferPointer, at place: RecordPlace, logTime: UInt64) {
    let headers = JobHeaders(record)
    let isPlain: Bool = headers.id == nil && headers.due == nil && place.offset >= plainStart
    guard isPlain ? takesPlain : notePass != nil else { return }
    let written: UInt64 = min(headers.written, logTime, source.clock.latest)
    let start: UInt64 =
      headers.hasDelay ? start(stamp: headers.written, logTime: logTime) : written
    var job: WaitingJob = source.settings.job(headers, at: place, start: start)
    job.isMoved =
      headers.hasDelay && JobClock.isMoved(start, stamp: headers.written, logTime: logTime)
    if isPlain { plain.append(job) } else { others.append((job, written)) }
  }

  private func start(stamp: UInt64, logTime: UInt64) -> UInt64 {
    let (time, isGuess): (UInt64, Bool) = source.clock.start(stamp: stamp, logTime: logTime)
    latestStart = max(latestStart, time)
    hasGuessed = hasGuessed || isGuess
    return time
  }
}

extension JobNote {
  /// Lets the pause or the window begin at `start`, in place of the note's timestamp.
  package mutating func move(from stamp: UInt64, to start: UInt64) {
    until = until >= stamp ? start + (until - stamp) : min(until, start)
  }

  /// - Parameter record: an encoded log.v1.Record, which begins with its value unless that is empty.
  package static func decode(stored record: UnsafeRawBufferPointer) -> (Self, stamp: UInt64)? {
    var reader = WireReader(record)
    do throws(ProtobufError) {
      guard case .length(1)? = try reader.next() else { return nil }
      let note: Self = try Self(reading: reader.content())
      while let tag = try reader.next() {
        if case .fixed64(9) = tag { return (note, try reader.fixed64()) }
        try reader.skip(tag)
      }
      return (note, 0)
    } catch {
      return nil
    }
  }
}
