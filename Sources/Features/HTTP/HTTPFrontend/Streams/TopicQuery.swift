import GRPCWire
import HTTP1
import JSON
import LogAPI
import LogOperations

/// What a GET of a stream with `partitions=all` asks for.
struct TopicQuery {
  let options: StreamQuery.Options
  let view: StreamQuery.View
  /// Whether an EventSource connects again.
  let isResumed: Bool
  private(set) var request: OrderRequest

  init(_ http: HTTPRequest) throws(OperationError) {
    options = try StreamQuery.Options(http)
    guard let view = options.view else {
      throw .badRequest("partitions=all needs view=records or view=ndjson")
    }
    self.view = view
    let lastID: String? = options.mode == .sse ? try http.header("Last-Event-ID") : nil
    guard lastID != StreamQuery.deletedID else {
      throw OperationError(reason: .logNotFound, "the log was deleted")
    }
    isResumed = lastID != nil
    request = OrderRequest(try LogSelection(topic: http.streamPath ?? ""))
    let offset: String? = try http.choice("offset", "-1, now, or a position") { $0 }
    let relative: OrderRequest.Start? = offset == "-1" ? .earliest : offset == "now" ? .end : nil
    let starts: [OrderRequest.Start?] = [
      relative,
      try http.choice("time", "a time like 2030-01-31T12:00:00Z", CalendarTime.parseAnyZone)
        .map { .time($0) },
      try http.number("tail", 0...UInt64.max).map { .tail($0) },
      try http.choice("cursor", "the name of a cursor") { .cursor($0) },
    ]
    let given: [OrderRequest.Start] = starts.compactMap { $0 }
    guard given.count <= 1 else {
      throw .badRequest("use only one of offset=-1, offset=now, time, tail and cursor")
    }
    request.start = given.first ?? .earliest
    if let text = lastID ?? (relative == nil ? offset : nil) {
      request.position = try PositionText.bytes(of: text)
    }
    request.terms = try http.terms()
    guard try !http.isBackward() else {
      throw .badRequest("backward=true reads one log or partition: remove partitions=all")
    }
    guard try GuardText.start(of: http) == nil else {
      throw .badRequest("Distlog-Guard is of one log or partition: remove partitions=all")
    }
    request.skipsLoss =
      try http.choice("onLost", "fail or skip") { ["fail": false, "skip": true][$0] } ?? false
    request.stopsAtEnd = options.mode == .catchUp
    (request.isLinearizable, request.reportsAllGaps) = (true, true)
  }
}

/// Positions in a whole topic as text: base64url without padding (RFC 4648 section 5).
enum PositionText {
  static func text(of position: [UInt8]) -> String { Base64.encode(position, alphabet: .urlSafe) }

  static func bytes(of text: String) throws(OperationError) -> [UInt8] {
    guard UInt64(text) == nil, let bytes = Base64.decode(text, alphabet: .urlSafe), !bytes.isEmpty
    else {
      throw .badRequest(
        "with partitions=all, an offset is the Stream-Next-Offset of such a read, or the position of a record"
      )
    }
    return bytes
  }
}
