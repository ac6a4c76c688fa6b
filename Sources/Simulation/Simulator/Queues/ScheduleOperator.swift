import ClusterProtocol
import CommitLog
import LogState
import QueueCoordinator
import Raft
import Replication
import SimulatedDisk

/// Sets the schedules of each queue again and again, as processes do at their start. It also replaces, runs and deletes one.
struct ScheduleOperator {
  static let changing: String = "changing"
  /// With their intervals in seconds, or 0 for the cron expression.
  private static let steady: [(name: String, seconds: UInt32)] = [("often", 1), ("cron", 0)]

  private var random: SeededRandom

  init(random: SeededRandom) { self.random = random }

  static func isScheduled(_ record: Record) -> Bool {
    record.headers.contains { $0.name == ScheduleCommand.nameHeader }
  }

  /// After the last fault, deletes each schedule once it is on time, or cannot add a job. So one that does not go on stays.
  /// - Parameter time: the cluster's.
  mutating func step(
    _ checker: QueueChecker, _ leader: Replica<SimulatedDisk>, at time: UInt64, hasFaults: Bool
  ) -> [QueueCall] {
    checker.queues.values.sorted { $0.id < $1.id }.flatMap { queue -> [QueueCall] in
      let isFull: Bool =
        queue.jobs.values.count(where: \.isDead) >= queue.settings.effective.maxJobs
        || leader.answer(to: SpaceRequest(.add, bytes: 1 << 10)) == .no
      let commands: [ScheduleCommand] =
        hasFaults
        ? changes(of: queue)
        : queue.schedules.filter { isFull || $1.isOnTime(at: time) }.keys.sorted().map {
          .delete($0)
        }
      return commands.map { QueueCall(QueueRequest(queue.id, .schedule($0))) }
    }
  }

  private mutating func changes(of queue: QueueModel) -> [ScheduleCommand] {
    var commands: [ScheduleCommand] = []
    for (name, seconds) in Self.steady where random.oneIn(queue.schedules[name] == nil ? 10 : 200) {
      commands.append(set(name, every: seconds, value: 0))
    }
    if random.oneIn(150) {
      commands.append(set(Self.changing, every: random.oneIn(2) ? 2 : 3, value: random.below(2)))
    }
    if random.oneIn(100) { commands.append(.run(Self.changing)) }
    if random.oneIn(600) { commands.append(.delete(Self.changing)) }
    return commands
  }

  private func set(_ name: String, every seconds: UInt32, value: Int) -> ScheduleCommand {
    var definition: ScheduleDefinition = .init()
    definition.cron = seconds == 0 ? "* * * * *" : ""
    definition.everySeconds = seconds
    definition.value = [UInt8(value)]
    return .set(name, definition, times: 1)
  }
}
