import GroupCoordinator
import LogAPI
import LogOperations
import LogState

extension AdministrativeChange {
  /// A reset of the offsets of a group of Kafka clients.
  init(resetting group: String, to offsets: [KafkaOffset]) {
    let maxNamed: Int = 64
    var moves: [String] = offsets.prefix(maxNamed).map {
      "\($0.log) to \($0.next.map { "\($0)" } ?? "none")"
    }
    if offsets.count > maxNamed { moves.append("and \(offsets.count - maxNamed) more") }
    self.init("OffsetCommit", of: group, .text(moves.joined(separator: ", ")))
  }
}

extension KafkaGroupRequest.Action {
  /// The switch has no default, so that a new request does not compile until it has its place here.
  func changes(of group: String) -> [AdministrativeChange] {
    switch self {
    case .delete: return [AdministrativeChange(LogMethod.deleteGroup.path, of: group)]
    case .deleteOffsets(let logs):
      return [AdministrativeChange("OffsetDelete", of: group, .text(logs.joined(separator: ", ")))]
    case .configure(let edit):
      let settings: [String] = [("session", edit.sessionMs), ("heartbeat", edit.heartbeatMs)]
        .filter { $0.1 != KafkaGroupSettings.unchanged }
        .map { "\($0.0) \($0.1 == 0 ? "default" : "\($0.1) ms")" }
      return [
        AdministrativeChange(
          LogMethod.updateGroup.path, of: group, .text(settings.joined(separator: ", ")))
      ]
    case .join, .sync, .heartbeat, .consumerHeartbeat, .leave, .commit: return []
    }
  }
}
