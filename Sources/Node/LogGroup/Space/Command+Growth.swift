import ClusterProtocol
import LogState
import Protobuf

extension Command {
  /// About the most that this command adds to the replicated state, if partitions or members multiply it; otherwise 0.
  func stateBytes(in logs: LogTable) -> UInt64 {
    switch self {
    case .changeLog(let request): UInt64(request.stateBytes(of: logs[request.name]))
    case .kafkaGroup(let request): UInt64(request.stateBytes)
    case .changeCursor(let change): UInt64(change.stateBytes)
    default: 0
    }
  }

  /// The size of the entry that changes a topic's settings. It repeats all of them for each partition.
  func rewrittenBytes(in logs: LogTable) -> UInt64 {
    guard case .changeLog(let request) = self, let log = logs[request.name] else { return 0 }
    switch request.action {
    case .update, .close:
      return UInt64(log.partitions) * UInt64(16 + log.settings.serialized().count)
    case .create, .truncate, .delete: return 0
    }
  }

  /// Whether it is a commit that adds nothing after all. Such a commit may let retention free space.
  func onlyMovesOffsets(in state: borrowing ReplicatedState) -> Bool {
    if case .changeCursor(let change) = self {
      let cursors: CursorTable = state.cursors
      return change.partitions(in: state.logs).allSatisfy { cursors[change.name, of: $0] != nil }
    }
    guard case .kafkaGroup(let request) = self, case .commit(let offsets) = request.action else {
      return false
    }
    let name: String = KafkaGroupName.cursorPrefix + request.name
    for offset in offsets {
      guard let old = state.cursors[name, of: state.logs[offset.log]?.id ?? 0],
        offset.metadata.utf8.count <= old.metadata.utf8.count
      else { return false }
    }
    return true
  }

  /// Whether it adds state that no operator can delete.
  var addsKafkaMember: Bool {
    guard case .kafkaGroup(let request) = self, case .join = request.action else { return false }
    return request.claim.id.isEmpty
  }
}

extension LogRequest {
  fileprivate func stateBytes(of old: NamedLog?) -> Int {
    var new: LogSettings
    switch (action, old) {
    case (.create(let settings, _), nil): new = settings
    case (.update(let change), let old?):
      new = old.settings
      guard (try? new.merge(change)) != nil else { return 0 }
    default: return 0
    }
    func bytes(_ settings: LogSettings) -> Int {
      let labels: Int = settings.labels.pairs.reduce(0) {
        $0 + 8 + $1.key.utf8.count + $1.value.utf8.count
      }
      let names: Int = name.utf8.count + subject.utf8.count + settings.contentType.utf8.count
      return max(1, Int(settings.partitions)) * (Int(StateSize.bytesOfLog) + names + labels)
    }
    return max(0, bytes(new) - (old.map { bytes($0.settings) } ?? 0))
  }
}

extension CursorChange {
  fileprivate var stateBytes: Int {
    let each: Int = 40 + name.utf8.count + subject.utf8.count + metadata.utf8.count
    return each * (topic?.offsets.count ?? 0)
  }
}

extension KafkaGroupRequest {
  fileprivate var stateBytes: Int {
    switch action {
    case .commit(let offsets):
      let each: Int = 40 + name.utf8.count + subject.utf8.count
      return offsets.reduce(0) { $0 + each + $1.metadata.utf8.count }
    case .join(let join): return join.member.bytes
    case .sync(let assignments): return assignments.values.reduce(0) { $0 + $1.count }
    default: return 0
    }
  }
}
