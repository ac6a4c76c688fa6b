import ClusterProtocol
import ReplicaAccess
import LogAPI
import LogOperations
import Metrics

/// The metrics and the alarms of queues. Only the leader has them.
package enum QueueHealth {
  /// Maximum number of queues with metrics of their own: each is ten time series in the monitoring system.
  private static let maxSeries: Int = 1_000

  package static func metrics(_ all: [QueueSummary]) -> String {
    guard !all.isEmpty else { return "" }
    var queues: [QueueInfo] = all.prefix(maxSeries).map(\.info)
    if all.count > maxSeries { queues.append(total(of: all[maxSeries...])) }
    var text = MetricsText()
    func write(_ name: String, _ help: String, _ value: (QueueInfo) -> UInt64) {
      text.begin(name, name.hasSuffix("_total") ? .counter : .gauge, help)
      for queue in queues { text.add(name, [("queue", queue.name)], value(queue)) }
    }
    text.begin("distlog_queue_jobs", .gauge, "Unfinished jobs of a queue.")
    for queue in queues {
      let counts: KeyValuePairs<String, UInt64> = [
        "ready": queue.ready, "delayed": queue.delayed, "running": queue.running,
        "dead": queue.dead,
      ]
      for (state, count) in counts {
        text.add("distlog_queue_jobs", [("queue", queue.name), ("state", state)], count)
      }
    }
    write("distlog_queue_oldest_ready_seconds", "How long the first ready job has been due.") {
      $0.oldestReadyMs / 1_000
    }
    write("distlog_queue_workers", "Workers that hold jobs, or wait for some.") {
      UInt64($0.workers)
    }
    write("distlog_queue_paused", "1 while a queue is paused.", pausedFlag)
    write("distlog_queue_handled_total", "Jobs that workers have handled.", \.handled)
    write("distlog_queue_failures_total", "Failed attempts.", \.failures)
    write("distlog_queue_duplicates_total", "Jobs dropped because of their id.", \.duplicates)
    writeSkippedTimes(of: all, to: &text)
    return text.text
  }

  /// Stands for several queues, so that alerts cover them. No queue can have its name. It is never paused, since that would
  /// silence the alerts of the others.
  private static func total(of queues: ArraySlice<QueueSummary>) -> QueueInfo {
    var total = QueueInfo()
    total.name = "(other)"
    for queue in queues.lazy.map(\.info) {
      total.ready += queue.ready
      total.delayed += queue.delayed
      total.running += queue.running
      total.dead += queue.dead
      total.workers += queue.workers
      total.handled += queue.handled
      total.failures += queue.failures
      total.duplicates += queue.duplicates
      total.oldestReadyMs = max(total.oldestReadyMs, queue.oldestReadyMs)
    }
    return total
  }

  /// Of more than `maxSeries` schedules, those that have skipped most.
  private static func writeSkippedTimes(of queues: [QueueSummary], to text: inout MetricsText) {
    let name: String = "distlog_schedule_skipped_total"
    text.begin(name, .counter, "Times at which a schedule's last job was still waiting or running.")
    let all: [(queue: String, schedule: String, count: UInt64)] = queues.flatMap { queue in
      queue.skippedTimes.map { (queue.info.name, $0.key, $0.value) }
    }
    let sorted = all.sorted {
      ($1.count, $0.queue, $0.schedule) < ($0.count, $1.queue, $1.schedule)
    }
    for (queue, schedule, count) in sorted.prefix(maxSeries) {
      text.add(name, [("queue", queue), ("schedule", schedule)], count)
    }
  }

  // Swift 6.3.1 crashes with ThreadSanitizer if this is inlined.
  @inline(never) private static func pausedFlag(_ queue: QueueInfo) -> UInt64 {
    queue.config?.paused == .on ? 1 : 0
  }

  static func alarms(_ summaries: [QueueSummary]) -> [ServerAlarm] {
    let queues: [QueueInfo] = summaries.map(\.info)
    return [full(queues), unreadable(summaries), shrunkWindow(queues), missingZone(summaries)]
      .compactMap { $0 }
  }

  private static func missingZone(_ queues: [QueueSummary]) -> ServerAlarm? {
    for queue in queues {
      guard let zone = queue.missingZone else { continue }
      return ServerAlarm(
        .zoneMissing,
        "a schedule of the queue \"\(queue.info.name)\" adds no jobs, because this server lacks the time zone \(zone): "
          + "install or update tzdata")
    }
    return nil
  }

  private static func unreadable(_ queues: [QueueSummary]) -> ServerAlarm? {
    for queue in queues {
      guard let cause = queue.readFailure else { continue }
      return ServerAlarm(
        .queueUnreadable,
        "some jobs of the queue \"\(queue.info.name)\" wait, because it cannot be read whole: \(cause)"
      )
    }
    return nil
  }

  /// A batch is refused before its queue is at the limit, so the alarm comes at nine tenths.
  private static func full(_ queues: [QueueInfo]) -> ServerAlarm? {
    func jobs(_ queue: QueueInfo) -> UInt64 {
      queue.ready + queue.delayed + queue.running + queue.dead
    }
    func isNear(_ count: UInt64, _ limit: UInt64) -> Bool { 10 * count >= 9 * limit }
    for queue in queues {
      guard let limit = queue.config?.maxJobs, isNear(jobs(queue), limit) else { continue }
      return ServerAlarm(
        .queueFull,
        "the queue \"\(queue.name)\" is at or near its limit of \(limit) unfinished jobs: "
          + "see \"distlog-client queue show \(queue.name)\", then add workers or raise --max-jobs")
    }
    let limit: UInt64 = QueueSettings.maxJobsInCluster
    guard isNear(queues.reduce(0) { $0 + jobs($1) }, limit) else { return nil }
    return ServerAlarm(
      .queueFull,
      "all queues together are at or near the limit of \(limit) unfinished jobs: "
        + "see \"distlog-client queue list\", then add workers")
  }

  private static func shrunkWindow(_ queues: [QueueInfo]) -> ServerAlarm? {
    guard let name = queues.first(where: \.idWindowShrunk)?.name else { return nil }
    return ServerAlarm(
      .idWindowShrunk,
      "the queue \"\(name)\" has too many ids, and forgets them before their window ends: "
        + "shorten the window with \"distlog-client queue set \(name)\", or add fewer jobs with ids"
    )
  }
}
