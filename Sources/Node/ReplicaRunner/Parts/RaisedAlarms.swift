import ClusterProtocol
import Raft

/// What a server remembers of its alarms from one turn to the next.
struct RaisedAlarms {
  /// Time for which a clock must be wrong before the alarm is raised, in nanoseconds. A server that was suspended first
  /// handles the messages of that time, and with them an old cluster time.
  static let clockAlarmDelay: UInt64 = 5_000_000_000

  /// Found by the last check of the clock, which is too slow for each turn.
  var clockAlarm: ServerAlarm?
  /// Time at which each current alarm was raised, in nanoseconds since 1970, by kind of alarm.
  private var times: [String: UInt64] = [:]
  /// Since when the clock has been wrong without interruption; nil if it is right.
  private var clockWrongSince: Instant?
  /// Alarms about matters outside the log, such as certificates.
  var outside: [ServerAlarm] = []

  /// Returns these alarms and the outside ones, each with the time since which its kind is raised.
  mutating func update(_ found: [ServerAlarm], at wallClock: @autoclosure () -> UInt64)
    -> [ServerAlarm]
  {
    guard !found.isEmpty || !outside.isEmpty || !times.isEmpty else { return [] }
    var all = found + outside
    let now = wallClock()
    for place in all.indices { all[place].sinceUnixNano = times[all[place].kind] ?? now }
    times = Dictionary(all.map { ($0.kind, $0.sinceUnixNano) }) { first, _ in first }
    return all
  }

  /// Returns the fault once the clock has been wrong for `clockAlarmDelay`.
  mutating func lasting(clockFault: ServerAlarm?, at now: @autoclosure () -> Instant)
    -> ServerAlarm?
  {
    guard let clockFault else {
      clockWrongSince = nil
      return nil
    }
    let now = now()
    let since = clockWrongSince ?? now
    clockWrongSince = since
    return now.since(since) < Self.clockAlarmDelay ? nil : clockFault
  }
}
