import HTTP1
import JSON
import LogAPI
import LogOperations
import Terms

/// What a GET of a stream asks for (sections 5.6 to 5.8).
struct StreamQuery {
  enum Mode: String {
    case catchUp = "catch-up"
    case longPoll = "long-poll"
    case sse
  }

  /// distlog's own formats, with the offset, time, key and headers of each record.
  enum View: String, CaseIterable {
    case records
    case ndjson

    var contentType: String {
      "application/vnd.distlog.records+" + (self == .records ? "json" : "ndjson")
    }
  }

  /// The parameters that a read of a whole topic has, too.
  struct Options {
    let mode: Mode
    let view: View?
    let encoding: RecordText.Encoding?
    let limit: Int
    let timeout: Int64

    init(_ request: HTTPRequest) throws(OperationError) {
      mode =
        try request.choice("live", "long-poll or sse") {
          $0 == "catch-up" ? nil : Mode(rawValue: $0)
        }
        ?? .catchUp
      let accepted = request.values("accept").joined().lowercased()
      view =
        try request.choice("view", "records or ndjson", View.init)
        ?? View.allCases.first { accepted.contains($0.contentType) }
      encoding = try request.choice("encoding", "text, json or base64", RecordText.Encoding.init)
      limit = try request.number("limit", 1...10_000).map(Int.init) ?? 10_000
      timeout = try request.waitSeconds()
      func has(_ name: String) -> Bool { request.parameter(name) != nil }
      guard encoding == nil || view != nil else {
        throw .badRequest("encoding needs view=records or view=ndjson")
      }
      guard mode != .sse || !has("timeout") && !(has("limit") && view != nil) else {
        throw .badRequest("neither timeout nor limit ends live=sse: use live=long-poll")
      }
    }
  }

  /// The id of the event that reports the deletion of the log.
  static let deletedID = "deleted"

  let mode: Mode
  let view: View?
  let start: ReadRequest.Start
  /// Nil for the first page of a history.
  let earlierPages: StreamOffset.Pages?
  /// Whether an EventSource connects again.
  let isResumed: Bool
  /// The encoding of values in a view; nil: the best for each.
  let encoding: RecordText.Encoding?
  /// Maximum number of records in a response or event.
  let limit: Int
  /// In seconds.
  let timeout: Int64
  let cursor: UInt64?
  /// Only records with one of these; empty for all.
  let terms: TermSet
  /// Whether the newest record comes first. An offset is then where the last response has ended.
  let isBackward: Bool

  init(_ request: HTTPRequest) throws(OperationError) {
    let options = try Options(request)
    (mode, view, encoding) = (options.mode, options.view, options.encoding)
    (limit, timeout) = (options.limit, options.timeout)
    cursor = try request.number("cursor", 0...1 << 62)
    let after: Guard? = try GuardText.start(of: request)
    terms = try request.terms(after: after)
    isBackward = try request.isBackward()
    guard request.parameter("onLost") == nil else {
      throw .badRequest("onLost needs partitions=all")
    }
    let offset = try request.choice("offset", "-1, now, or a Stream-Next-Offset") {
      text -> ReadRequest.Start? in
      text == "-1"
        ? .oldestKept : text == "now" ? .end : StreamOffset.place(text).map { .issued($0) }
    }
    earlierPages = request.parameter("offset").flatMap(StreamOffset.Pages.init)
    let time = try request.choice(
      "time", "a time like 2030-01-31T12:00:00Z", CalendarTime.parseAnyZone)
    guard offset == nil || time == nil else { throw .badRequest("use offset or time, not both") }
    let resumed = mode == .sse && view != nil ? try Self.resumption(request) : nil
    isResumed = resumed != nil
    let tail: ReadRequest.Start? = try request.number("tail", 0...UInt64.max).map { .tail($0) }
    // A client may keep its first query, and add the Stream-Next-Offset.
    let continues: Bool =
      if case .issued(let place)? = offset { place.history != nil } else { false }
    guard tail == nil || time == nil && (offset == nil || continues) else {
      throw .badRequest("use only one of offset, time and tail")
    }
    guard after == nil || time == nil && tail == nil && !isBackward && (offset == nil || continues)
    else {
      throw .badRequest(
        "a read goes on after Distlog-Guard: remove offset, time, tail and backward")
    }
    let start = resumed ?? offset ?? time.map { .time($0) } ?? tail ?? after.map { .after($0) }
    guard !isBackward || mode == .catchUp && time == nil && tail == nil && offset != .oldestKept
    else {
      throw .badRequest(
        "backward=true begins at the end, or before an offset: remove live, time, tail and offset=-1"
      )
    }
    guard start != nil || mode == .catchUp || view != nil else {
      throw .badRequest("live=\(mode.rawValue) needs an offset: -1, now, or a Stream-Next-Offset")
    }
    self.start = isBackward && start == .end ? .oldestKept : start ?? .oldestKept
  }

  func request(for log: String) -> ReadRequest {
    var request: ReadRequest = ReadRequest(log, from: start)
    (request.terms, request.isBackward) = (terms, isBackward)
    request.earlierRecords = isBackward ? nil : earlierPages?.records
    request.wantsGuard = !terms.isEmpty && mode != .sse
    request.consistency = mode == .catchUp && !isBackward ? .linearizableIfPossible : .linearizable
    if case .after = start { request.consistency = .linearizable }
    // Otherwise a search would never catch up with a busy log.
    if mode == .catchUp, !terms.isEmpty { request.stop = .end }
    return request
  }

  /// The id of an event is the offset of its record. The first event has that of the record before the start.
  private static func resumption(_ request: HTTPRequest) throws(OperationError) -> ReadRequest
    .Start?
  {
    guard let text = try request.header("Last-Event-ID") else { return nil }
    if text == "-1" { return .issued(HistoryOffset(0, history: nil)) }
    if text == deletedID {
      throw OperationError(reason: .logNotFound, "the log was deleted")
    }
    guard let last = StreamOffset.place(text), last.offset < .max else {
      throw .badRequest("Last-Event-ID must be the offset of the last record that was received")
    }
    return .issued(HistoryOffset(last.offset + 1, history: last.history ?? 0))
  }
}

extension HTTPRequest {
  /// The value of a query parameter that a request may have once.
  /// - Parameter expected: describes the valid values.
  func choice<Value>(_ name: String, _ expected: String, _ parse: (String) -> Value?)
    throws(OperationError)
    -> Value?
  {
    let all = query.filter { $0.name == name }
    guard let text = all.first?.value else { return nil }
    guard all.count == 1 else { throw .badRequest("the query has \(name) more than once") }
    guard let value = parse(text) else { throw .badRequest("\(name) must be \(expected)") }
    return value
  }

  /// How long the request may wait for records, or for an open transaction.
  func waitSeconds() throws(OperationError) -> Int64 {
    try number("timeout", 1...300).map(Int64.init) ?? 20
  }

  func key() throws(OperationError) -> [UInt8]? {
    try choice("key", "at least one character", Self.term)
  }

  /// The values of `key`, `tag` and `withTag`, which may be repeated. A guard gives them, too.
  func terms(after: Guard? = nil) throws(OperationError) -> TermSet {
    func all(_ name: String) throws(OperationError) -> [[UInt8]] {
      try query.filter { $0.name == name }.map { given throws(OperationError) in
        guard let bytes = Self.term(given.value) else {
          throw .badRequest("\(name) must be at least one character")
        }
        return bytes
      }
    }
    let named = try TermSet(keys: all("key"), tags: all("tag"))
    guard let after else { return try named.narrowed(checking: all("withTag")) }
    return try after.terms(matching: named, with: all("withTag"))
  }

  /// `+` is a space, as HTTP libraries send it.
  private static func term(_ text: String) -> [UInt8]? {
    text.isEmpty ? nil : bytes(percentEncoded: text.replacing("+", with: "%20"))
  }

  func isBackward() throws(OperationError) -> Bool {
    try choice("backward", "true or false") { Bool($0) } ?? false
  }

  func number(_ name: String, _ range: ClosedRange<UInt64>) throws(OperationError) -> UInt64? {
    try choice(name, "a number from \(range.lowerBound) to \(range.upperBound)") {
      StreamOffset.parse($0).flatMap { range.contains($0) ? $0 : nil }
    }
  }
}
