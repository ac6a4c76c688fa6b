internal import DistlogClient
internal import LogAPI

/// The words with which a command or a route puts its record off, or rejects it.
enum OutcomeWords {
  static let hint: String = "write `never-retry`, or `retry-after` and a duration such as 30s"

  /// Returns the error that has this outcome, or nil for unknown words.
  static func error(_ line: Substring, rejection: @autoclosure () -> String) -> (any Error)? {
    let words: [Substring] = line.split(maxSplits: 1, whereSeparator: \.isWhitespace)
    if words == ["never-retry"] {
      return NeverRetry(RecordCommand.Failure(description: rejection()))
    }
    guard words.count == 2, words[0] == "retry-after" else { return nil }
    return DurationText.parse(String(words[1])).map(RetryAfter.init)
  }
}
