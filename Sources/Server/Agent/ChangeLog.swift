import APIDescription
import LogOperations
import Logging
import Observability
import ProtobufJSON

/// Writes the log line of an administrative change.
struct ChangeLog: Sendable {
  /// An application may call these for each record, also without changing anything. So many lines would make a journal drop
  /// those that matter.
  private static let routine: Set<String> = [
    "CommitCursor", "OffsetCommit", "CreateLog", "CreateGroup", "CreateQueue", "CancelJob",
  ]

  private let logger: Logger
  private let repeated: RepeatedMessages

  init(logger: Logger) {
    self.logger = logger
    repeated = RepeatedMessages { call, count in
      logger.notice(
        "further lines for the same change were omitted in the last second",
        metadata: ["change": "\(call)", "count": "\(count)"])
    }
  }

  @Sendable func write(_ entry: ChangeReports.Entry) {
    if Self.routine.contains(entry.change.action),
      !repeated.admit("\(entry.change.action) of \(entry.change.object) by \(entry.subject)")
    {
      return
    }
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
