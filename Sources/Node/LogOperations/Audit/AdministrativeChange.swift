import Coordinators
import LogAPI
import LogState
import Protobuf

/// What a client asks to change, as the server's log names it. Records and the progress of consumers do not count.
package struct AdministrativeChange: Sendable {
  package enum Details: Sendable {
    /// The serialized request of the method at this path. It must have no secret.
    case request([UInt8], path: String)
    case text(String)
  }

  /// The name of a method of log.v1, whichever port was used; or of a Kafka request that has no such method.
  package let action: String
  /// Empty for the cluster as a whole.
  package let object: String
  package let details: Details

  /// - Parameter method: a name or a path.
  package init(_ method: String, of object: String, _ details: Details = .text("")) {
    action = String(method.split(separator: "/").last ?? "")
    (self.object, self.details) = (object, details)
  }

  init(_ method: LogMethod, of object: String, request: [UInt8]) {
    self.init(method.path, of: object, .request(request, path: method.path))
  }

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

// These switches have no default, so that a new request does not compile until it has its place here.

extension KafkaGroupRequest.Action {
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

extension TransactionRequest.Action {
  func changes(of id: String) -> [AdministrativeChange] {
    switch self {
    case .abort: [AdministrativeChange(LogMethod.abortTransaction.path, of: id)]
    case .initialize, .addLogs, .addGroup, .commitOffsets, .end: []
    }
  }
}

extension StreamRequest {
  package var changes: [AdministrativeChange] {
    var all: [AdministrativeChange] = []
    if let creates {
      var request = CreateLogRequest()
      (request.name, request.config) = (log, creates)
      all.append(AdministrativeChange(.createLog, of: log, request: request.serialized()))
    }
    if closes {
      let request: [UInt8] = CloseLogRequest(name: log).serialized()
      all.append(AdministrativeChange(.closeLog, of: log, request: request))
    }
    return all
  }
}
