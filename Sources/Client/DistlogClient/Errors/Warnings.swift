internal import Glibc

/// Passes a client's warnings to `ClientConfiguration.onWarning`.
final class Warnings: Sendable {
  /// Beyond this number of different warnings, earlier ones may be repeated.
  private static let maxRemembered: Int = 10_000

  let say: @Sendable (String) -> Void
  private let said: Monitor<Set<String>> = Monitor([])

  init(_ configuration: ClientConfiguration) {
    say = configuration.onWarning
  }

  /// For readers of single records, which do not see the batch.
  func ofLoss(in batch: RecordBatch) {
    if batch.lostRecords > 0, let text = LossText.warning(for: batch) { say(text) }
  }

  /// For what every call of a loop would repeat.
  func once(_ text: String) {
    let isNew: Bool = said.read { said in
      if said.count > Self.maxRemembered { said = [] }
      return said.insert(text).inserted
    }
    if isNew { say(text) }
  }

  static func toStandardError(_ text: String) {
    let line: String = "distlog: warning: \(text)\n"
    _ = write(STDERR_FILENO, line, line.utf8.count)
  }
}
