import ClusterProtocol

/// The segment files in which reads have found damage, by their paths.
struct DamagedFiles {
  private var repairing: [String: Task<Void, Never>] = [:]
  /// Those that cannot be repaired, because there are no other members.
  private var unrepairable: Set<String> = []

  var runningRepairs: [Task<Void, Never>] { Array(repairing.values) }

  func isRepairing(_ file: String) -> Bool { repairing[file] != nil }

  mutating func cannotRepair(_ file: String) { unrepairable.insert(file) }

  mutating func repairBegan(_ file: String, _ task: Task<Void, Never>) { repairing[file] = task }

  mutating func repairEnded(_ file: String, hasOutcome: Bool) {
    repairing[file] = nil
    if hasOutcome { unrepairable.remove(file) }
  }

  /// The alarm about the files that cannot be repaired. Forgets those that retention has deleted in the meantime.
  mutating func alarm(exists: (String) -> Bool) -> ServerAlarm? {
    for file in unrepairable where !exists(file) { unrepairable.remove(file) }
    guard !unrepairable.isEmpty else { return nil }
    let files = unrepairable.sorted().joined(separator: ", ")
    return ServerAlarm(
      .corruption,
      "the log is damaged, and there is no other server to repair it from; stop this server and run "
        + "\"distlogd verify\" on its data folder; damaged: \(files)")
  }
}
