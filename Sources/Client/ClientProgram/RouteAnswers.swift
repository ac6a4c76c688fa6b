internal import DistlogClient
internal import Glibc
internal import HTTP1
internal import JSON
internal import TextFormats

/// Turns the responses of the route of `--post` into the outcomes and outputs of jobs.
struct RouteAnswers: Sendable {
  private typealias Failure = RecordCommand.Failure

  /// As for the request of an HTTP worker.
  static let maxBytes: Int = 4 << 20
  private static let resultType: String = "application/vnd.distlog.result+json"
  private static let maxQuotedBytes: Int = 500

  let client: DistlogClient

  /// Whether it is what proxies answer while their application is down.
  static func isFromProxy(_ response: HTTPClientConnection.Response) -> Bool {
    (502...504).contains(response.status) && response["Distlog-Outcome"] == nil
      && delay(of: response) == nil
  }

  /// Produces the outputs of a handled job, and throws for any other outcome.
  func apply(_ response: HTTPClientConnection.Response, to job: QueueWork) async throws {
    if let words = response["Distlog-Outcome"] {
      throw OutcomeWords.error(words[...], rejection: Self.summary(of: response))
        ?? Failure(
          description: "the route has sent Distlog-Outcome: \(words); \(OutcomeWords.hint)")
    }
    if let delay = Self.delay(of: response) { throw RetryAfter(delay) }
    if response.status == 502 { throw ProcessCrash(description: Self.summary(of: response)) }
    guard (200..<300).contains(response.status) else {
      throw Failure(description: Self.summary(of: response))
    }
    guard let type = response["Content-Type"], MediaType.essence(of: type) == Self.resultType,
      !response.body.isEmpty
    else { return }
    guard !response.isCut else { throw Failure(description: "the route's result exceeds 4 MiB") }
    let outputs: [RouteOutput] = try RouteOutput.all(in: response.body)
    var jsonLogs = Set<String>(outputs.filter { $0.quotedValue != nil }.map(\.log))
    for log in jsonLogs where try await !isJSON(log) { jsonLogs.remove(log) }
    for output in outputs {
      var record: Record = output.record
      if let quoted = output.quotedValue, jsonLogs.contains(output.log) { record.value = quoted }
      if let partitioner = output.partitioner {
        job.produce(record, to: output.log, partitioner: partitioner)
      } else {
        job.produce(record, to: output.log)
      }
    }
  }

  /// Outlasts an outage of the servers, because the route has done the job.
  private func isJSON(_ log: String) async throws -> Bool {
    while true {
      do {
        let type: String = MediaType.essence(of: try await client.describeLog(log).contentType)
        return type == "application/json" || type.hasSuffix("+json")
      } catch let error where error.isTransient {
        try await Task.sleep(for: .milliseconds(100))
      } catch {
        guard error.code != "NOT_FOUND" else { return false }
        let cause: String = "the type of \"\(log)\" is unknown: \(error.message)"
        throw Failure(description: "an output needs \"encoding\", because \(cause)")
      }
    }
  }

  /// The status and the start of the body, in one line.
  private static func summary(of response: HTTPClientConnection.Response) -> String {
    let words: [String] = response.body.prefix(maxQuotedBytes).split { $0 <= 0x20 }
      .map { String(decoding: $0, as: UTF8.self) }
    let place: String = response["Location"].map { ", with the location \($0)" } ?? ""
    return "the route has answered \(response.status)\(place)"
      + (words.isEmpty ? "" : ": " + words.joined(separator: " "))
  }

  /// RFC 9110 section 10.2.3. At least a second, or a route that says 0 would get the job in a tight loop.
  private static func delay(of response: HTTPClientConnection.Response) -> Duration? {
    guard response.status == 429 || response.status == 503, let text = response["Retry-After"]
    else { return nil }
    guard let seconds = Double(text) ?? seconds(until: text), !seconds.isNaN else { return nil }
    return .seconds(min(max(1, seconds), Double(Int32.max)))
  }

  /// Reads the three forms of RFC 9110 section 5.6.7: "Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT"
  /// and "Sun Nov  6 08:49:37 1994".
  private static func seconds(until date: String) -> Double? {
    let months: [Substring] = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(
      separator: " ")
    var words: [Substring] = date.split { $0 == " " || $0 == "-" }
    if words.count == 5 { words = [words[0], words[2], words[1], words[4], words[3], "GMT"] }
    guard words.count == 6, words[5] == "GMT", let place = months.firstIndex(of: words[2]) else {
      return nil
    }
    let year: Substring = words[3].count == 2 ? "20" + words[3] : words[3]
    let (month, day) = ("0\(place + 1)".suffix(2), "0\(words[1])".suffix(2))
    guard let then = CalendarTime.parse("\(year)-\(month)-\(day)T\(words[4])Z") else { return nil }
    let seconds: Double = Double(then) / 1e9 - Double(time(nil))
    // With two digits, a year that is more than 50 years ahead means one of the last century.
    return words[3].count == 2 && seconds > 50 * 365.25 * 86_400 ? 0 : seconds
  }
}
