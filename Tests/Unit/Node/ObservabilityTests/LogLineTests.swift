import ClusterProtocol
import ReplicaAccess
import ReplicaRunner
import Logging
import Raft
import Synchronization
import Testing

@testable import Observability

/// Lines in a server's log.
@Suite struct LogLineTests {
  /// Collects each logged event as text.
  private final class Lines: LogHandler, Sendable {
    let all = Mutex<[String]>([])
    var metadata: Logger.Metadata {
      get { [:] }
      set {}
    }
    var logLevel: Logger.Level {
      get { .info }
      set {}
    }
    subscript(metadataKey _: String) -> Logger.Metadata.Value? {
      get { nil }
      set {}
    }

    func log(event: LogEvent) {
      let alarm = event.metadata?["alarm"].map { "\($0)" } ?? ""
      all.withLock { $0.append("\(event.level) \(alarm): \(event.message)") }
    }
  }

  /// What is logged when the server has these lists of alarms, one after the other.
  private func lines(_ alarms: [ServerAlarm]...) -> [String] {
    let lines = Lines()
    let reporter = ClusterReporter(
      own: NodeID(low: 1), levelAtStart: 0, Readiness(electionTimeout: .seconds(1)),
      ServerMetrics(), Logger(label: "") { _ in lines })
    for list in alarms {
      var status = RaftStatus()
      status.alarms = list
      reporter.report(.changed(status))
    }
    return lines.all.withLock { $0 }
  }

  @Test(arguments: [(start: 1 as UInt32, lines: 0), (start: 0, lines: 1)])
  func `a higher feature level is logged once, a restart at the same level is not`(
    _ level: (start: UInt32, lines: Int)
  ) {
    let lines = Lines()
    let reporter = ClusterReporter(
      own: NodeID(low: 1), levelAtStart: level.start, Readiness(electionTimeout: .seconds(1)),
      ServerMetrics(),
      Logger(label: "") { _ in lines })
    var status = RaftStatus()
    reporter.report(.changed(status))
    status.featureLevel = 1
    reporter.report(.changed(status))
    reporter.report(.changed(status))
    #expect(lines.all.withLock { $0 }.count == level.lines)
  }

  @Test func `an alarm that gets worse is not reported as cleared`() {
    let (low, full) = (ServerAlarm("DISK_LOW", "nearly full"), ServerAlarm("DISK_FULL", "full"))
    #expect(
      lines([low], [full], []) == [
        "error DISK_LOW: nearly full", "error DISK_FULL: full",
        "notice DISK_FULL: alarm cleared",
      ])
  }

  @Test func `an alarm is logged again if more than the numbers in its text change`() {
    func clock(_ text: String) -> [ServerAlarm] { [ServerAlarm("CLOCK", text)] }
    #expect(
      lines(clock("11 s ahead of node1"), clock("12 s ahead of node1"), clock("12 s behind node1"))
        == ["error CLOCK: 11 s ahead of node1", "error CLOCK: 12 s behind node1"])
  }

  @Test func `names are escaped in log lines, so that they cannot forge one`() {
    let line = LineLogHandler.line("a\"b\n\u{1}\\", .notice, [], "", "", isJSON: true)
    #expect(line.contains(#""msg":"a\"b\n\u0001\\","#))
  }

  @Test func `each key occurs only once in a JSON log line`() {
    let line = LineLogHandler.line(
      "x", .notice, [("level", "1"), ("term", .stringConvertible(2))], "distlogd", "node1",
      isJSON: true)
    #expect(
      line.hasSuffix(
        #","level":"notice","msg":"x","logger":"distlogd","node":"node1","fields.level":"1","term":2}"#
      ))
  }
}
