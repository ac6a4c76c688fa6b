import ClusterProtocol
import CommitLog
import Maintenance
import ReplicaAccess
import Replication
import LogState
import NIOCore

/// Tells the leader that clients read logs which expire when they are idle. Confined to one event loop.
final class ReadReports {
  /// One reader's use of a log. It ends when the reader drops this object.
  final class Use {
    private let reports: ReadReports
    fileprivate let log: UInt64

    fileprivate init(_ reports: ReadReports, _ log: UInt64) {
      self.reports = reports
      self.log = log
    }

    deinit { reports.logs[log]?.readers[ObjectIdentifier(self)] = nil }
  }

  /// A log that is read, or whose last read is not reported yet.
  private final class ReadLog: AppendCaller {
    /// The reader in whose name the last report was made.
    var subject = ""
    var cut: LogFailure?
    var hasUnanswered: Bool { false }
    /// The subject of each current `Use`.
    var readers: [ObjectIdentifier: String] = [:]
    /// When the last read that may need a report has begun or gone on, in nanoseconds since 1970.
    var lastRead: UInt64?
    var isReporting = false

    func committed(_ requests: UnsafeBufferPointer<AppendBatch.Request>, term: UInt64) {
      (isReporting, lastRead) = (false, nil)
    }

    func failed(_ request: AppendBatch.Request, _ failure: LogFailure) {
      (isReporting, cut) = (false, nil)
      if case .caller = failure { lastRead = nil }
    }
  }

  private unowned let loop: ServiceLoop
  private let core: LogServiceCore
  /// By id.
  private var logs: [UInt64: ReadLog] = [:]
  private var isScheduled = false

  init(_ loop: ServiceLoop, _ core: LogServiceCore) {
    self.loop = loop
    self.core = core
  }

  /// If the log expires when idle, makes `use` a use of it. It does not expire while that is kept.
  @inline(__always)
  func keep(_ log: NamedLog?, with use: inout Use?, by subject: @autoclosure () -> String) {
    if let log, log.idleMs > 0, use?.log != log.id { use = begin(log, by: subject()) }
  }

  private func begin(_ log: NamedLog, by subject: String) -> Use {
    let read = logs[log.id] ?? ReadLog()
    logs[log.id] = read
    let use = Use(self, log.id)
    read.readers[ObjectIdentifier(use)] = subject
    if !read.isReporting { read.subject = subject }
    report(read, of: log)
    checkSoon()
    return use
  }

  private func report(_ read: ReadLog, of log: NamedLog) {
    if !read.readers.isEmpty { read.lastRead = core.clock() }
    guard let time = read.lastRead, !read.isReporting else { return }
    guard log.needsReport(ofReadAt: time) else { return read.lastRead = nil }
    // The leader checks the subject's right to read. One that has lost it must not decide for the others.
    read.subject = read.readers.values.randomElement() ?? read.subject
    read.isReporting = loop.appender.reportRead(of: log.name, for: read)
  }

  /// Whether a log is past its expiry by this server's clock.
  func hasExpired(_ name: String) -> Bool {
    guard let time = core.runner.logs.named[name]?.settings.expires else { return false }
    return time > 0 && time <= core.clock()
  }

  /// This server's clock may be wrong, so the leader decides: any request for a log that has expired deletes it.
  func confirmExpiry(of name: String, by subject: String, then done: @escaping () -> Void) {
    let caller = SingleAppend(subject, isIdempotent: true) { [loop] _ in
      loop.catchUp { _ in done() }
    }
    if !loop.appender.reportRead(of: name, for: caller) { done() }
  }

  /// Repeats reports for readers that stay, and those that have failed.
  private func checkSoon() {
    guard !isScheduled, !logs.isEmpty, !loop.isDraining else { return }
    isScheduled = true
    check(nil, after: .milliseconds(250))
  }

  /// Checks a few logs at a time, with pauses for Raft: each report is an entry, and thousands may be due at once.
  /// - Parameter rest: the ids that are left to check; nil for all.
  private func check(_ rest: ArraySlice<UInt64>?, after pause: TimeAmount) {
    loop.eventLoop.assumeIsolated().scheduleTask(in: pause) { [self, loop] in
      defer { withExtendedLifetime(loop) {} }
      let ids = rest ?? Array(logs.keys)[...]
      let part = ids.prefix(128)
      for id in part {
        guard let read = logs[id] else { continue }
        let log = core.runner.log(id: id)
        if let log { report(read, of: log) }
        if read.readers.isEmpty, read.lastRead == nil || log == nil { logs[id] = nil }
      }
      if part.count < ids.count { return check(ids.dropFirst(part.count), after: .milliseconds(3)) }
      isScheduled = false
      checkSoon()
    }
  }
}
