import ClusterProtocol
import CommitLog
import LogState

/// The expected workers, schedules and counts of the queues, computed by code that the server does not use.
struct ReplayedQueues {
  /// By the id of the log, as a checkpoint has them.
  private var states: [UInt64: QueueChange] = [:]

  mutating func apply(_ changes: LogChanges) {
    for change in changes.queues {
      guard var state = states[change.queue] else { continue }
      state.plainFrom = max(state.plainFrom, change.plainFrom)
      state.handled += change.handled
      state.failures += change.failures
      state.duplicates += change.duplicates
      for worker in change.workers {
        state.workers.removeAll { $0.id == worker.id }
        if worker.receipt != 0 { state.workers.append(worker) }
      }
      state.workers.sort { $0.id < $1.id }
      for var schedule in change.schedules {
        let old: QueueSchedule? = state.schedules.first { $0.name == schedule.name }
        schedule.definition = schedule.definition ?? old?.definition
        state.schedules.removeAll { $0.name == schedule.name }
        if !schedule.deletes { state.schedules.append(schedule) }
      }
      state.schedules.sort { $0.name < $1.name }
      states[change.queue] = state
    }
    for change in changes.changes {
      if !change.name.isEmpty, change.settings?.queue != nil {
        states[change.log, default: QueueChange()].queue = change.log
      }
      if change.deletes { states[change.log] = nil }
    }
  }

  func matches(_ table: QueueTable) -> Bool {
    let workers: [QueueWorker] = states.values.flatMap(\.workers)
    let schedules: [QueueSchedule] = states.values.flatMap(\.schedules)
    return table.saved == states.values.sorted { $0.queue < $1.queue }
      && table.totals.workers == workers.count
      && table.totals.running == workers.reduce(0) { $0 + $1.jobCount }
      && table.totals.schedules == schedules.count
      && table.totals.scheduleBytes == schedules.reduce(0) { $0 + $1.bytes }
  }
}
