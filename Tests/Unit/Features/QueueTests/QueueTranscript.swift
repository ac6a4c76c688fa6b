import ClusterProtocol
import CommitLog
import QueueCoordinator
import Jobs
import LogState
import Raft
import Replication
import SimulatedDisk
import TestReplicas

/// Runs the commands of a transcript on three replicas. `QueueNarrator` words the entries and answers that follow.
///
///     log NAME                          queue NAME [SETTING...]      set QUEUE SETTING...
///     add QUEUE [id=X] [delay=1s] [n=3]
///     work WORKER QUEUE [max=2] [wait=1s] [lease=1s] [RESULT...] [leave|extend]      repeat WORKER
///     count QUEUE      find QUEUE ID|OFFSET      cancel|discard|redrive QUEUE OFFSET      free QUEUE ID
///     retry QUEUE OFFSET      purge QUEUE [STATE] [end=2] [dry]      upcoming QUEUE      sample LOG...
///     pass 1s          scans hold|go      disks full|free      clock n1 -7200s      stop|start n1...      elect
///
/// Settings are attempts, retry, limit, window and jobs. Results are done=0, done=0>LOG>LOG, fail=0, crash=0 and reject=0.
/// The workers a1 and a2 are loops of one process, with the name a.
final class QueueTranscript {
  struct Fault: Error {
    let word: String
  }

  private struct Worker {
    var receipt: UInt64 = 0
    var last: QueueRequest?
  }

  private let group: Group
  private let narrator: QueueNarrator
  private var workers: [String: Worker] = [:]
  /// The requests without an answer, by their numbers.
  private var open: [(number: UInt64, title: String)] = []
  private var lastNumber: UInt64 = 1 << 32

  init() throws {
    group = try Group()
    group.run(milliseconds: 300)
    _ = group.finishUpgrade(group.leader ?? 1)
    narrator = QueueNarrator(group)
  }

  func perform(_ line: String) throws -> [String] {
    let words = line.split(separator: " ").map(String.init)
    if try !performOnQueue(words) { try performOnCluster(words) }
    group.run(milliseconds: 10)
    var lines = narrator.takeLines()
    open.removeAll { number, title in
      guard let outcome = group.outcomes[number] else { return false }
      if case .work(let grant)? = outcome.answer(as: QueueOutcome.self) {
        workers[title]?.receipt = grant.receipt
      }
      if title == "upcoming", case .found(let jobs)? = outcome.answer(as: QueueOutcome.self) {
        lines.append("upcoming: \(jobs.compactMap(\.offset))")
      } else {
        lines.append("\(title): \(narrator.text(of: outcome))")
      }
      return true
    }
    return lines
  }

  private var leader: Int { group.leader ?? 1 }

  private func performOnQueue(_ words: [String]) throws -> Bool {
    switch words[0] {
    case "log": group.changeLog(words[1], .create(LogSettings(), ifNotExists: false))
    case "queue": group.changeLog(words[1], .create(try settings(words), ifNotExists: false))
    case "set": group.changeLog(words[1], .update(try settings(words)))
    case "add": try add(words)
    case "work": try work(words)
    case "repeat": workers[words[1]]?.last.map { submit($0, as: words[1]) }
    case "count": try submit(.count, words)
    case "sample": try submit(.sample(words.dropFirst().map { try log($0).id }), words)
    case "alarms":
      try submit(.sample(words.dropFirst().map { try log($0).id }, skipsQuiet: true), words)
    case "find":
      try submit(.find([UInt64(words[2]).map(JobName.offset) ?? .id(id(words))]), words)
    case "cancel":
      guard let job = narrator.jobs["\(words[1]) \(words[2])"] else { throw Fault(word: words[2]) }
      try submit(.cancel(job), words)
    case "discard", "redrive":
      let step = JobChangeStep(
        words[0] == "discard" ? .discard : .redrive, [.init(try number(words[2]))])
      try submit(.change(step), words)
    case "retry":
      let offset = try number(words[2])
      let job = JobChangeStep.Candidate(
        offset, note: narrator.notes[offset], job: narrator.jobs["\(words[1]) \(offset)"])
      try submit(.change(JobChangeStep(.retry, [job])), words)
    case "purge": try purge(words)
    case "upcoming": try submit(.upcoming(limit: 4), words)
    case "free":
      guard let (note, job) = narrator.lastNotes[try id(words)] else { throw Fault(word: words[2]) }
      try submit(.freeID(id(words), note: note, job: job), words)
    default: return false
    }
    return true
  }

  private func performOnCluster(_ words: [String]) throws {
    let nodes = words.compactMap { $0.hasPrefix("n") ? Int($0.dropFirst()) : nil }
    switch words[0] {
    case "pass": group.run(milliseconds: UInt64(try milliseconds(words[1])))
    case "scans": group.holdsScans = words[1] == "hold"
    case "disks": for node in 1...3 { group.limit(node, room: words[1] == "full" ? -1 : 1 << 20) }
    case "clock":
      let error = try milliseconds(words[2]) * 1_000_000
      group.clocks[nodes[0] - 1].now = UInt64(Int64(narrator.trueTime) + error)
    case "stop": for node in nodes { group.cutPower(node) }
    case "start": for node in nodes { try group.start(node) }
    case "elect":
      let old = leader
      group.cutPower(old)
      group.run(milliseconds: 5_000) { self.group.leader != nil }
      try group.start(old)
    default: throw Fault(word: words[0])
    }
    if ["start", "elect"].contains(words[0]) {
      group.run(milliseconds: 5_000) { self.group.leader != nil }
    }
    // The leader hears of other servers' disks and clocks with the next heartbeat.
    if ["disks", "start", "elect"].contains(words[0]) { group.run(milliseconds: 200) }
  }

  private func add(_ words: [String]) throws {
    var job = Record(value: [1])
    var count: UInt64 = 1
    for (name, value) in options(words) {
      if name == "n" {
        count = try number(value)
      } else {
        job.headers.append(.init(name: "distlog-\(name)", value: Array(value.utf8)))
      }
    }
    let batch = AppendBatch { _, _ in }
    batch.add(Array(repeating: job, count: Int(count)), log: words[1], for: NotingCall())
    group.carryOut(leader, group[leader].append(batch, at: group.now))
  }

  /// Takes the jobs before `end=`, or all.
  private func purge(_ words: [String]) throws {
    let end =
      try options(words).first.map { try number($0.value) } ?? log(words[1]).offsets.upperBound
    let states: [JobChangeStep.Selection] = [.ready, .delayed, .retrying, .running, .dead]
    let step = JobChangeStep(
      .purge(states.first { words.contains("\($0)") } ?? .all, end: end),
      (0..<end).map { .init($0, job: narrator.jobs["\(words[1]) \($0)"]) },
      isDryRun: words.contains("dry"))
    try submit(.change(step), words)
  }

  private func work(_ words: [String]) throws {
    var request = WorkerRequest(
      subject: "", name: String(words[1].prefix(1)), instance: UInt64(words[1].dropFirst()) ?? 0)
    request.receipt = workers[words[1]]?.receipt ?? 0
    request.call = lastNumber
    request.purpose = words.contains("leave") ? .leave : words.contains("extend") ? .extend : .next
    for (name, value) in options(words) {
      switch name {
      case "max": request.maxJobs = Int(try number(value))
      case "wait": request.waitMs = UInt32(try milliseconds(value))
      case "lease": request.leaseMs = UInt32(try milliseconds(value))
      case "fail":
        let longestError = String(repeating: "e", count: 1_024)
        request.results.append(JobVerdict(try number(value), .failed(longestError)))
      case "crash": request.results.append(JobVerdict(try number(value), .crashed("gone")))
      case "reject": request.results.append(JobVerdict(try number(value), .rejected("never")))
      case "done": try addHandled(value.split(separator: ">").map(String.init), to: &request)
      default: throw Fault(word: name)
      }
    }
    let whole = QueueRequest(try log(words[2]).id, .work(request))
    workers[words[1], default: Worker()].last = whole
    submit(whole, as: words[1])
  }

  /// - Parameter parts: the job's offset, and the logs of its outputs.
  private func addHandled(_ parts: [String], to request: inout WorkerRequest) throws {
    let first = request.outputs?.batch.requests.count ?? 0
    for log in parts.dropFirst() {
      request.outputs = request.outputs ?? GroupOutputs()
      request.outputs?.add([Record(value: [2])], log: log)
    }
    let outputs = first..<first + parts.count - 1
    request.results.append(JobVerdict(try number(parts[0]), .handled(outputs: outputs)))
  }

  private func submit(_ action: QueueRequest.Action, _ words: [String]) throws {
    submit(QueueRequest(try log(words[1]).id, action), as: words[0])
  }

  private func submit(_ request: QueueRequest, as title: String) {
    lastNumber += 1
    open.append((lastNumber, title))
    group.carryOut(leader, group[leader].request(.queue(request), id: lastNumber, at: group.now))
  }

  // MARK: Words

  private func settings(_ words: [String]) throws -> LogSettings {
    var queue = QueueSettings()
    for (name, value) in options(words) {
      switch name {
      case "attempts": queue.maxAttempts = UInt32(try number(value))
      case "retry": queue.retryDelayMs = UInt32(try milliseconds(value))
      case "limit": queue.processingLimitMs = UInt32(try milliseconds(value))
      case "window": queue.idWindowMs = try milliseconds(value)
      case "jobs": queue.maxJobs = try number(value)
      default: throw Fault(word: name)
      }
    }
    var settings = LogSettings()
    settings.queue = queue
    return settings
  }

  private func options(_ words: [String]) -> [(name: String, value: String)] {
    words.compactMap { word -> (name: String, value: String)? in
      guard let sign = word.firstIndex(of: "=") else { return nil }
      return (String(word[..<sign]), String(word[sign...].dropFirst()))
    }
  }

  private func log(_ name: String) throws -> NamedLog {
    guard let log = group[leader].latest.logs[name] else { throw Fault(word: name) }
    return log
  }

  private func id(_ words: [String]) throws -> JobID {
    Array(words[2].utf8).withUnsafeBytes((try log(words[1]).settings.queue ?? QueueSettings()).id)
  }

  private func number(_ word: String) throws -> UInt64 {
    guard let number = UInt64(word) else { throw Fault(word: word) }
    return number
  }

  private func milliseconds(_ word: String) throws -> Int64 {
    guard word.hasSuffix("s"), let seconds = Double(word.dropLast()) else {
      throw Fault(word: word)
    }
    return Int64(seconds * 1_000)
  }
}
