import GRPCWire
import HTTP1
import JSON
import LogAPI
import LogOperations

/// The requests of the Durable Streams protocol (docs/http.md). Section numbers are those of its PROTOCOL.md.
extension HTTPRequest {
  private static let streams = "/v1/stream/"
  /// Maximum length of Producer-Id and Stream-Seq, which all servers keep in memory.
  private static let maxNameBytes = 128

  /// What follows /v1/stream/ in the path; nil for other pages.
  var streamPath: String? {
    path.utf8.starts(with: Self.streams.utf8) ? String(path.dropFirst(Self.streams.count)) : nil
  }

  /// The name of the stream's log.
  func streamName() throws(OperationError) -> String {
    let name = streamPath ?? ""
    guard name != "__ds", !name.hasPrefix("__ds/") else {
      throw .notImplemented(
        "distlog has no subscriptions: follow a stream with live=long-poll or live=sse")
    }
    guard !headers.contains(where: { $0.name.hasPrefix("stream-fork") }) else {
      throw .notImplemented("distlog cannot fork a stream: create a new one, and copy the records")
    }
    guard let partition = TopicPartition(name) else {
      throw .badRequest("the name of a stream is that of its log, which has \(LogName.rule)")
    }
    if method == "PUT" || method == "DELETE" || method == "POST" && closesStream {
      try LogName.refuseFirstPartition(name)
    }
    guard parameter("partitioner") == nil else {
      throw .badRequest("a stream's body has no keys: use partitioner= on /v1/records")
    }
    guard method == "GET" || parameter("partitions") == nil else {
      throw .badRequest("partitions=all works only with GET")
    }
    return partition.logName
  }

  /// Any other value counts as no header (4.1).
  private var closesStream: Bool { values("stream-closed").first?.lowercased() == "true" }

  /// Whether the request is about all partitions of a topic.
  func isForWholeTopic() throws(OperationError) -> Bool {
    try choice("partitions", "all") { $0 == "all" ? true : nil } ?? false
  }

  /// The write that a PUT or POST asks for, as far as its headers tell.
  func streamWrite(to name: String) throws(OperationError) -> StreamRequest {
    var write = StreamRequest(log: name)
    if method == "POST" { write.eventHeaders = CloudEvent.headers(of: self) }
    write.contentType = try header("content-type") == "" ? "" : self.name(in: "Content-Type") ?? ""
    write.closes = closesStream
    if method == "PUT" {
      guard !LogName.isReserved(name) else {
        throw .badRequest("the name \"\(name)\" is reserved")
      }
      write.creates = try config(write.contentType)
    } else {
      write.producer = try producer()
      write.order = try self.name(in: "Stream-Seq") ?? ""
    }
    return write
  }

  private func config(_ contentType: String) throws(OperationError) -> LogConfig {
    var config = LogConfig()
    config.contentType = contentType.isEmpty ? MediaType.bytes : contentType
    if let count = try number(in: "Distlog-Partitions", upTo: UInt64(LogName.maxPartitions)) {
      config.partitions = UInt32(count)
    }
    for setting in LogSetting.all { config[setting] = try value(of: setting) }
    if let seconds = try number(in: "Stream-TTL", upTo: UInt64(LogConfig.maxIdleMs / 1_000)) {
      config.expireIdleMs = max(1, Int64(seconds) * 1_000)
    }
    guard let text = try header("stream-expires-at") else { return config }
    guard config.expireIdleMs == 0 else {
      throw .badRequest("use Stream-TTL or Stream-Expires-At, not both")
    }
    guard text.count > 10, let time = CalendarTime.parse(text), (1..<UInt64.max).contains(time)
    else {
      throw .badRequest("Stream-Expires-At must be a time like 2030-01-31T12:00:00Z")
    }
    config.expiresUnixNano = time
    return config
  }

  /// 0 if the request has no header for the setting, or turns it off.
  private func value(of setting: LogSetting) throws(OperationError) -> Int64 {
    guard let field = setting.header, let text = try header(field) else { return 0 }
    switch setting.kind {
    case .toggle:
      guard let isOn = TypedText.isOn(text) else {
        throw .badRequest("\(field) must be true or false")
      }
      return isOn ? 1 : 0
    case .age, .delay:
      guard let time = DurationText.parseAge(text) else {
        let cause: String = DurationText.ambiguity(ofAge: text).map { "; \($0)" } ?? ""
        throw .badRequest("\(field) must be a duration like 0s, 10min or 7d\(cause)")
      }
      return LogConfig.milliseconds(time)
    case .size, .count: return Int64(try number(in: field, upTo: 1 << 53) ?? 0)
    }
  }

  func producer() throws(OperationError) -> (id: String, epoch: UInt64, sequence: UInt64)? {
    guard headers.contains(where: { $0.name.hasPrefix("producer-") }) else { return nil }
    let most: UInt64 = 1 << 53 - 1
    switch (
      try name(in: "Producer-Id"), try number(in: "Producer-Epoch", upTo: most),
      try number(in: "Producer-Seq", upTo: most)
    ) {
    case (nil, nil, nil): return nil
    case (let id?, let epoch?, let sequence?): return (id, epoch, sequence)
    default: throw .badRequest("send all of Producer-Id, Producer-Epoch and Producer-Seq, or none")
    }
  }

  /// The value of a header that a request may have once.
  func header(_ name: String) throws(OperationError) -> String? {
    let all = values(name.lowercased())
    guard all.count <= 1 else {
      throw .badRequest("the request has the header \(name) more than once")
    }
    return all.first
  }

  private func name(in field: String) throws(OperationError) -> String? {
    guard let text = try header(field) else { return nil }
    guard (1...Self.maxNameBytes).contains(text.utf8.count) else {
      throw .badRequest("\(field) must have 1 to \(Self.maxNameBytes) characters")
    }
    return text
  }

  private func number(in field: String, upTo most: UInt64) throws(OperationError) -> UInt64? {
    guard let text = try header(field) else { return nil }
    guard let number = UInt64(text), number <= most, "\(number)" == text else {
      throw .badRequest(
        "\(field) must be a number\(field == "Stream-TTL" ? " of seconds" : "") from 0 to \(most), without a sign or leading zeros"
      )
    }
    return number
  }
}

enum StreamOffset {
  /// What the offset after a page of a history says about the pages so far, each number after a dot. The next page's guard takes
  /// both over. So an erasure between the pages makes the last guard stale, unless it has taken only other people's records.
  struct Pages {
    /// As in the first page's guard.
    let erasures: UInt64
    /// How many records they have had; nil if they have not begun at the log's start.
    let records: UInt64?

    init(erasures: UInt64, records: UInt64?) {
      self.erasures = erasures
      self.records = records
    }

    init?(after offset: String) {
      let parts: [Substring] = offset.split(separator: ".", omittingEmptySubsequences: false)
      let numbers: [UInt64] = parts.dropFirst().compactMap { parse(String($0)) }
      guard (2...3).contains(parts.count), parts[0].utf8.count >= 20,
        numbers.count == parts.count - 1, numbers[0] > 0
      else { return nil }
      self.init(erasures: numbers[0], records: numbers.dropFirst().first)
    }

    var suffix: String { ".\(erasures)" + (records.map { ".\($0)" } ?? "") }
  }

  /// 20 digits, so that offsets sort as text (8).
  static func text(_ place: HistoryOffset) -> String {
    let digits = String(place.offset)
    return String(repeating: "0", count: 20 - digits.utf8.count) + digits + place.suffix
  }

  /// Also accepts fewer digits.
  static func parse(_ text: String) -> UInt64? {
    text.utf8.allSatisfy { (0x30...0x39).contains($0) } ? UInt64(text) : nil
  }

  /// Reads what `text` has written. Fewer digits are a record's offset, in whatever history.
  static func place(_ whole: String) -> HistoryOffset? {
    let text: Substring = Pages(after: whole) == nil ? whole[...] : whole.prefix { $0 != "." }
    let parts = text.split(separator: "~", omittingEmptySubsequences: false).map {
      parse(String($0))
    }
    guard parts.count <= 2, let offset = parts[0] else { return nil }
    if parts.count == 2 { return parts[1].map { HistoryOffset(offset, history: $0) } }
    return HistoryOffset(offset, history: text.utf8.count == 20 ? 0 : nil)
  }

  /// The id of the event with the record before `next`.
  static func eventID(before next: HistoryOffset) -> String {
    (next.offset == 0 ? "-1" : "\(next.offset - 1)") + next.suffix
  }

  /// The headers that tell where a stream ends, or where to go on.
  static func headers(_ next: HistoryOffset, after pages: Pages? = nil, isClosed: Bool) -> Headers {
    [("stream-next-offset", text(next) + (pages?.suffix ?? ""))]
      + (isClosed ? [("stream-closed", "true")] : [])
  }
}
