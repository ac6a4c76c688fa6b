import ClusterProtocol
import CommitLog
import Foundation
import Maintenance
import ReplicaAccess
package import ReplicaRunner
import Replication
import LogState
import Metrics
package import RPC
import Raft
import Serving
import Synchronization

/// Collects a server's metrics when someone asks for them. Only durations and counts are noted while the server works.
package final class ServerMetrics: Sendable {
  private let appends = Mutex(DurationHistogram())
  private let commits = Mutex(DurationHistogram())
  package let http = HTTPStatistics()
  private let leaderChanges = Atomic<UInt64>(0)
  private let damages = Atomic<UInt64>(0)
  private let startTime = Int(Date().timeIntervalSince1970)

  package init() {}

  /// Called on the disk thread after entries were written and synced.
  package func appended(nanoseconds: UInt64) {
    appends.withLock { $0.record(nanoseconds: nanoseconds) }
  }

  /// Called when the outcome of write requests is known, before they are answered.
  package func committed(requests: Int, nanoseconds: UInt64) {
    commits.withLock { $0.record(nanoseconds: nanoseconds, times: UInt64(requests)) }
  }

  /// Number of write requests, by the upper limit of their duration in microseconds.
  package var writeDurations: [(String, UInt64)] {
    let limits = DurationHistogram.limits.map { "\($0 / 1_000)" } + ["+Inf"]
    return commits.withLock { Array(zip(limits, $0.counts)) }
  }

  func leaderChanged() { leaderChanges.add(1, ordering: .relaxed) }

  package func foundDamage() { damages.add(1, ordering: .relaxed) }

  /// Returns all metrics in the text format of Prometheus.
  package func text(_ server: RPCServer?, _ runner: ReplicaRunner?, version: String) async -> String
  {
    var text = MetricsText()
    text.write(
      "distlog_build_info", .gauge, "The version of this server.",
      1, labels: [("version", version)])
    if let end = server?.certificateEnd {
      text.write(
        "distlog_tls_certificate_not_after_seconds", .gauge,
        "When this server's certificate expires, in seconds since 1970.", end)
    }
    await server?.writeMetrics(to: &text)
    http.write(to: &text)
    if let runner {
      writeLog(runner, to: &text)
      await writeCursors(runner, to: &text)
      await writeCompaction(runner, to: &text)
      await writeSlowServers(runner, to: &text)
      await writeRaft(runner, to: &text)
      runner.tracer?.writeMetrics(to: &text)
    }
    ProcessMetrics.write(to: &text, startTime: startTime)
    return text.text
  }

  private func writeLog(_ runner: ReplicaRunner, to text: inout MetricsText) {
    let status = runner.status
    let named = runner.logs.named
    let logs =
      [(name: "default", offsets: runner.available, bytes: runner.defaultBytes)]
      + named.all.lazy.filter { !$0.isNotes }.prefix(Self.maxSeries).map {
        (name: $0.name, offsets: $0.offsets, bytes: $0.bytes)
      }
    text.begin("distlog_log_start_offset", .gauge, "Offset of the oldest record.")
    for log in logs {
      text.add("distlog_log_start_offset", [("log", log.name)], log.offsets.lowerBound)
    }
    text.begin("distlog_log_end_offset", .gauge, "Offset after the newest record.")
    for log in logs {
      text.add("distlog_log_end_offset", [("log", log.name)], log.offsets.upperBound)
    }
    text.begin("distlog_log_size_bytes", .gauge, "Size of the log on disk.")
    for log in logs { text.add("distlog_log_size_bytes", [("log", log.name)], log.bytes) }
    text.write(
      "distlog_log_segments", .gauge, "Number of segments, which all logs share.",
      runner.log.segmentCount,
      labels: [(name: "log", value: "default")])
    text.write("distlog_logs", .gauge, "Number of logs.", named.count + 1)
    text.write("distlog_storage_size_bytes", .gauge, "Size of all segments.", runner.log.sizeBytes)
    text.write(
      "distlog_log_crc_errors_total", .counter,
      "Damaged segments that this server has found since its start.",
      damages.load(ordering: .relaxed))
    text.histogram(
      "distlog_storage_append_duration_seconds",
      "Time to write entries to disk, with the sync after them.",
      [([], appends.withLock { $0 })])
    text.histogram(
      "distlog_raft_commit_duration_seconds",
      "Time from a write request until a majority of the servers has it on disk.",
      [([], commits.withLock { $0 })])
    text.write(
      "distlog_storage_free_bytes", .gauge, "Free space on the disk of the data folder.",
      runner.report.diskFreeBytes)
    let alarms = Set(status.alarms.map(\.kind))
    text.write(
      "distlog_storage_writes_blocked", .gauge, "1 if the disk is full or has failed.",
      alarms.contains { $0 == .diskFull || $0 == .storageFailed } ? 1 : 0)
    text.begin("distlog_alarm", .gauge, "1 for each alarm of this server.")
    for kind in alarms.sorted() {
      text.add("distlog_alarm", [("kind", kind)], 1)
    }
  }

  private func writeSlowServers(_ runner: ReplicaRunner, to text: inout MetricsText) async {
    let name: String = "distlog_slow_server_seconds"
    text.begin(
      name, .gauge,
      "On the leader: the time that a server needs which is much slower than a majority.")
    for (server, slow) in await runner.slowServers() {
      text.add(name, [("server", server), ("cause", slow.cause.rawValue)], Double(slow.time) / 1e9)
    }
  }

  private func writeCompaction(_ runner: ReplicaRunner, to text: inout MetricsText) async {
    guard let status = await runner.compactionStatus() else { return }
    text.write(
      "distlog_compaction_passes_total", .counter,
      "Passes that this server has completed as the leader.", status.passes)
    text.write(
      "distlog_compaction_removed_records_total", .counter, "Records that its passes have removed.",
      status.removedRecords)
    text.write(
      "distlog_compaction_failures_total", .counter, "Passes that could not read their log.",
      status.failures)
    text.write(
      "distlog_deletion_vector_bytes", .gauge, "Size of the deletion vectors of all logs.",
      runner.logs.named.vectorBytes)
  }

  /// Maximum number of cursors, or of named logs, with a value of their own: each is a time series in the monitoring system.
  private static let maxSeries = 1_000

  private func writeCursors(_ runner: ReplicaRunner, to text: inout MetricsText) async {
    // Kafka's offsets count for their groups. Here they would crowd out the other cursors.
    let cursors = await runner.cursors().filter { !$0.isKafkaOffset }
    guard !cursors.isEmpty else { return }
    let logs = runner.logs.named
    func offsets(_ cursor: CursorState) -> Range<UInt64> {
      cursor.log == 0 ? runner.available : logs[id: cursor.log]?.offsets ?? 0..<0
    }
    func write(_ name: String, _ help: String, _ value: (CursorState) -> UInt64) {
      text.begin(name, .gauge, help)
      for cursor in cursors.prefix(Self.maxSeries) {
        guard cursor.log == 0 || logs[id: cursor.log] != nil else { continue }
        // The cursors of the default log have no label "log", as before there were others.
        let log = logs[id: cursor.log].map { [("log", $0.name)] } ?? []
        text.add(name, [("cursor", cursor.name)] + log, value(cursor))
      }
      if let most = cursors.dropFirst(Self.maxSeries).map(value).max() {
        // No cursor can have this name.
        text.add(name, [("cursor", "(other)")], most)
      }
    }
    write("distlog_cursor_lag_records", "Records that a consumer has not processed yet.") {
      let removed: DeletionVector = logs[id: $0.log]?.removed ?? DeletionVector()
      return removed.keptCount(in: offsets($0).clamped(to: $0.nextOffset..<UInt64.max))
    }
    write("distlog_cursor_lost_records", "Records deleted before a consumer processed them.") {
      $0.lost(before: offsets($0))
    }
  }

  private func writeRaft(_ runner: ReplicaRunner, to text: inout MetricsText) async {
    let status = runner.status
    let followers = await runner.followers()
    text.write("distlog_raft_term", .gauge, "The current term.", status.term)
    text.write(
      "distlog_raft_is_leader", .gauge, "1 if this server leads.",
      status.leader == runner.id ? 1 : 0)
    text.write(
      "distlog_raft_has_leader", .gauge, "1 if this server knows the leader.",
      status.leader == nil ? 0 : 1)
    text.write(
      "distlog_raft_leader_changes_total", .counter, "Changes of the leader that this server saw.",
      leaderChanges.load(ordering: .relaxed))
    text.write(
      "distlog_raft_voters", .gauge, "Number of voters.",
      status.members.count { !$0.isLearner })
    text.write(
      "distlog_raft_last_index", .gauge, "Index of the last entry in the log.", status.lastIndex)
    text.write(
      "distlog_raft_commit_index", .gauge, "Index of the last committed entry.",
      status.commitIndex)
    text.write(
      "distlog_raft_applied_index", .gauge,
      "Index of the last committed entry on this server's disk.", status.appliedIndex)
    guard !followers.isEmpty else { return }
    func name(_ follower: FollowerStatus) -> MetricsText.Labels {
      [("peer", status.members.first { $0.id == follower.node }?.name ?? "")]
    }
    text.begin(
      "distlog_raft_peer_lag_entries", .gauge,
      "Entries that a follower lacks; reported by the leader only.")
    for (follower, _) in followers {
      text.add(
        "distlog_raft_peer_lag_entries", name(follower),
        status.lastIndex - min(status.lastIndex, follower.match))
    }
    text.begin(
      "distlog_raft_peer_last_contact_seconds", .gauge,
      "Time since a follower's last response; reported by the leader only.")
    for (follower, silence) in followers {
      text.add(
        "distlog_raft_peer_last_contact_seconds", name(follower), Double(silence) / 1_000_000_000)
    }
  }
}

/// Metrics of the process, with the names that Prometheus defines for all programs.
private enum ProcessMetrics {
  static func write(to text: inout MetricsText, startTime: Int) {
    var usage = rusage()
    getrusage(RUSAGE_SELF.rawValue, &usage)
    func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1e6 }
    text.write(
      "process_cpu_seconds_total", .counter, "CPU time of this process.",
      seconds(usage.ru_utime) + seconds(usage.ru_stime))
    let pages = ((try? String(contentsOfFile: "/proc/self/statm", encoding: .utf8)) ?? "")
      .split(separator: " ").compactMap { Int($0) }
    if pages.count > 1 {
      let page = sysconf(Int32(_SC_PAGESIZE))
      text.write(
        "process_virtual_memory_bytes", .gauge, "Virtual memory of this process.", pages[0] * page)
      text.write(
        "process_resident_memory_bytes", .gauge, "Memory of this process.", pages[1] * page)
    }
    let files = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").count) ?? 0
    text.write("process_open_fds", .gauge, "Open files of this process.", files)
    text.write(
      "process_max_fds", .gauge, "Maximum number of open files.", OpenFiles.raiseLimit())
    text.write(
      "process_start_time_seconds", .gauge, "When this process started, in seconds since 1970.",
      startTime)
  }
}
