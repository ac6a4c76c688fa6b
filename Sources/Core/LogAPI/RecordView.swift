/// A `Record` whose fields point into the received bytes instead of copying them. Valid as long as these bytes exist.
/// Has no `offset` and `term`, which a server ignores in requests.
package struct RecordView {
  package var value = UnsafeRawBufferPointer(start: nil, count: 0)
  package var key = UnsafeRawBufferPointer(start: nil, count: 0)
  /// The encoded header fields with tags and lengths, in order. Their encoding is canonical, so they are stored and
  /// served unchanged.
  package var headers = UnsafeRawBufferPointer(start: nil, count: 0)
  package var headerCount = 0
  /// Timestamp set by the client, in nanoseconds since 1970; 0 if the client set none.
  package var timestamp: UInt64 = 0
  package var type: UInt32 = 0
  /// Checksum set by the client; 0 if the client set none.
  package var crc32c: UInt32 = 0
  /// Whether an empty `key` is a key of no bytes, not a missing one. Kafka's clients tell them apart.
  package var hasEmptyKey = false
  /// Whether an empty `value` stands for null, as in Kafka's tombstones.
  package var hasNullValue = false
  /// Whether a header has the name `distlog-id`, in any case. Only a parsed record has this set.
  var mayHaveID: Bool = false

  package init() {}

  /// The headers, parsed one at a time.
  package var headerViews: HeaderViews { HeaderViews(rest: headers) }
}

/// Iterates over the headers of a `RecordView`.
package struct HeaderViews: Sequence, IteratorProtocol {
  /// One header: a name in UTF-8, and a value.
  package struct Element {
    package var name: UnsafeRawBufferPointer
    package var value: UnsafeRawBufferPointer
    package var hasNullValue = false
  }

  /// The encoded headers after the last returned one. `RecordScanner` has checked that they are complete.
  fileprivate var rest: UnsafeRawBufferPointer

  package mutating func next() -> Element? {
    guard let base = rest.baseAddress, !rest.isEmpty else { return nil }
    var cursor = ByteCursor(base, count: rest.count)
    cursor.skip(1)
    guard let content = cursor.content() else { return nil }
    rest = cursor.rest
    return RecordScanner.header(content)
  }
}
