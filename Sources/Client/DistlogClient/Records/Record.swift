/// A record of a log: a value, with an optional key, headers and a timestamp.
public struct Record: Sendable, Equatable {
  /// A named value that is stored with a record. Names may repeat, and the order is preserved.
  public struct Header: Sendable, Equatable {
    /// The header's name: 1 to 256 bytes of printable characters. Kafka's producers may write any name.
    public var name: String
    /// The header's content; any bytes.
    public var value: [UInt8]
    /// Whether an empty `value` stands for null.
    public var hasNullValue = false

    /// Creates a header from its name and content.
    public init(name: String, value: [UInt8]) {
      self.name = name
      self.value = value
    }
  }

  /// The record's content; any bytes.
  public var value: [UInt8]
  /// The record's key; empty for none.
  public var key: [UInt8]
  /// Named values that are stored with the record.
  public var headers: [Header]
  /// Nanoseconds since 1970. If a producer sets 0, the server uses the time of the append.
  public var timestamp: UInt64
  /// Whether an empty `key` is a key of no bytes, not a missing one. Kafka's clients tell them apart.
  public var hasEmptyKey = false
  /// Whether an empty `value` stands for null, as in Kafka's tombstones.
  public var hasNullValue = false
  /// The record's position in its log. Set by the server; ignored when producing.
  public internal(set) var offset: UInt64 = 0
  /// The record's partition, in a read of a whole topic, and from `latest`. Ignored when producing.
  public internal(set) var partition: UInt32?
  /// The Raft term of the leader that appended the record. Set by the server; ignored when producing.
  public internal(set) var term: UInt64 = 0
  /// Whether only a queue may take the record.
  var needsQueue: Bool = false
  /// Whether `asEvent` has given the record an id, which only single calls can check.
  var hasEventID: Bool = false

  /// Creates a record to write.
  public init(
    value: [UInt8], key: [UInt8] = [], headers: [Header] = [], timestamp: UInt64 = 0
  ) {
    self.value = value
    self.key = key
    self.headers = headers
    self.timestamp = timestamp
  }

  /// Creates a record with text as value and key, stored as UTF-8.
  public init(_ text: String, key: String = "") {
    self.init(value: Array(text.utf8), key: Array(key.utf8))
  }

  /// A record that deletes its key.
  public static func tombstone(key: [UInt8]) -> Record {
    var record: Record = Record(value: [], key: key)
    record.hasNullValue = true
    return record
  }

  /// A record that deletes a key of text.
  public static func tombstone(key: String) -> Record { tombstone(key: Array(key.utf8)) }

  /// Whether the value is null, so that the record deletes its key.
  public var isTombstone: Bool { hasNullValue && value.isEmpty }
}
