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
