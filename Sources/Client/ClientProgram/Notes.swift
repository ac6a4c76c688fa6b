internal import JSON
import LogAPI

/// Writes progress, summaries and warnings to standard error.
@MainActor
package final class Notes {
  private let sink: OutputSink
  private let asJSON: Bool
  private let showsProgress: Bool
  private let began = ContinuousClock.now
  private var lastProgress = ContinuousClock.now
  private var hasProgressLine = false

  private static let progressInterval: Duration = .milliseconds(250)

  package init(_ sink: OutputSink = .standardError, asJSON: Bool) {
    self.sink = sink
    self.asJSON = asJSON
    showsProgress = sink.isTerminal && !asJSON
  }

  /// Shows the number of records so far, and the rate.
  package func progress(records: UInt64, bytes: UInt64) {
    progress { elapsed in
      let seconds = max(elapsed.inSeconds, 1e-3)
      let rate = DecimalText.grouped(UInt64(Double(records) / seconds))
      let flow = ByteCountText.format(UInt64(Double(bytes) / seconds))
      return "\(DecimalText.grouped(records)) records, \(rate)/s, \(flow)/s"
    }
  }

  /// Shows the percentage of a transfer whose size is known.
  package func progress(bytes: UInt64, of all: UInt64) {
    guard all > 0 else { return }
    progress { _ in "\(min(100, bytes * 100 / all)) % of \(ByteCountText.format(all))" }
  }

  /// Runs `body`, and shows a line on a terminal meanwhile that is kept up to date.
  package func showing<Value: Sendable, Failure: Error>(
    _ text: @escaping @MainActor () -> String, during body: () async throws(Failure) -> Value
  ) async throws(Failure) -> Value {
    guard showsProgress else { return try await body() }
    let updates = Task {
      while (try? await Task.sleep(for: Self.progressInterval)) != nil, !Task.isCancelled {
        progress { _ in text() }
      }
    }
    defer {
      updates.cancel()
      clearProgress()
    }
    return try await body()
  }

  private func clearProgress() {
    if hasProgressLine { say("\r\u{1B}[K") }
    hasProgressLine = false
  }

  /// Shows a text on a terminal, at most four times a second.
  private func progress(_ text: (_ elapsed: Duration) -> String) {
    guard showsProgress else { return }
    let now = ContinuousClock.now
    guard now - lastProgress >= Self.progressInterval else { return }
    lastProgress = now
    hasProgressLine = true
    say("\r\u{1B}[K" + text(now - began).escapingControls)
  }

  package func warn(_ text: String) { line(warning(text)) }

  /// Warns from any thread. A task for the main actor might not run before the program ends.
  package nonisolated func warnNow(_ text: String) {
    say((showsProgress ? "\r\u{1B}[K" : "") + warning(text).escapingControls + "\n")
  }

  private nonisolated func warning(_ text: String) -> String {
    guard asJSON else { return "warning: \(text)" }
    let object: JSONObject = ["warning": text]
    return object.text
  }

  /// Prints a line for a person who types the input, or watches. Prints nothing with `-o json`.
  package func prompt(_ text: String) { if !asJSON { line(text) } }

  package func summary(_ summary: Summary) { line(asJSON ? summary.json.text : summary.line) }

  private func line(_ text: String) {
    clearProgress()
    say(text.escapingControls + "\n")
  }

  /// Writes to standard error. Ignores a failed write, because there is no other place to report it.
  private nonisolated func say(_ text: String) { try? sink.write(withControls: text) }
}
