/// A record of the log, with the fields set by the producer and those set by the log.
public struct Record: Sendable, Equatable {
  /// A named value attached to a record. Names may repeat; the order is preserved.
  public struct Header: Sendable, Equatable {
    /// The header's name; may be empty.
    public var name: String
    /// The header's value; any bytes.
    public var value: [UInt8]
    /// Whether an empty `value` stands for null.
    public var hasNullValue = false

    /// Creates a header.
    public init(name: String, value: [UInt8]) {
      self.name = name
      self.value = value
    }
  }

  /// The record's payload; any bytes.
  public var value: [UInt8]
  /// The record's key; any bytes, empty if it has none. The log stores the key but does not use it.
  public var key: [UInt8]
  /// The record's headers, in the producer's order.
  public var headers: [Header]
  /// The record's position in the log, counted from 0 without gaps. Set by the log; ignored on append.
  public var offset: UInt64
  /// The Raft term in which the record was appended. A standalone log keeps the term of its last entry, at first 1. Set
  /// by the log; ignored on append.
  public var term: UInt64
  /// The record's time, ns since 1970. If it is 0 on append, the log sets the time of the append.
  public var timestamp: UInt64
  /// CRC-32C over value, key, and each header's name and value; 0 if there is none. The log stores it unchecked.
  public var crc32c: UInt32
  /// Whether an empty `key` is a key of no bytes, not a missing one. Kafka's clients tell them apart.
  public var hasEmptyKey = false
  /// Whether an empty `value` stands for null, as in Kafka's tombstones.
  public var hasNullValue = false

  /// Creates a record to append. Only `value` is required; the log sets `offset` and `term`.
  public init(
    value: [UInt8], key: [UInt8] = [], headers: [Header] = [], offset: UInt64 = 0,
    term: UInt64 = 0, timestamp: UInt64 = 0, crc32c: UInt32 = 0
  ) {
    self.value = value
    self.key = key
    self.headers = headers
    self.offset = offset
    self.term = term
    self.timestamp = timestamp
    self.crc32c = crc32c
  }
}
