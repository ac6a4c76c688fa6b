import APIDescription
import LogOperations
import Logging
import Observability
import ProtobufJSON

/// Writes the log line of an administrative change.
struct ChangeLog: Sendable {
  let logger: Logger

  @Sendable func write(_ entry: ChangeReports.Entry) {
    var fields: Logger.Metadata = [
      "subject": "\(entry.subject)", "peer": "\(entry.peer)", "action": "\(entry.change.action)",
      "object": "\(entry.change.object)", "outcome": entry.isCertain ? "done" : "unknown",
    ]
    if let details = Self.text(of: entry.change.details), !details.isEmpty {
      fields["details"] = "\(details)"
    }
    logger.notice("\(LineLogHandler.changeMessage)", metadata: fields)
  }

  private static func text(of details: AdministrativeChange.Details) -> String? {
    switch details {
    case .text(let text): return text
    case .request(let request, let path):
      let schema: ProtobufSchema = .published
      return schema.methods.first { $0.path == path }
        .flatMap { try? schema.json($0.request, fromSerialized: request) }
        .map { String(decoding: $0, as: UTF8.self) }
    }
  }
}
