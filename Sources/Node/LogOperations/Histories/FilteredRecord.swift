import Indexing
package import LogAPI
import Protobuf

/// A record that has passed a filter. It stays encoded, since most readers only pass it on.
package struct FilteredRecord {
  package var offset: UInt64 { match.offset }
  /// An encoded log.v1.Record.
  package private(set) var bytes: [UInt8]
  private let match: TermSearch.Match

  init(_ match: TermSearch.Match, omitsValue: Bool) {
    (self.match, bytes) = (match, match.record)
    guard omitsValue else { return }
    var record: LogAPI.Record = decoded
    record.value = []
    bytes = record.serialized()
  }

  /// With its value.
  var decoded: LogAPI.Record { match.decoded }

  package func withView<Value>(_ body: (RecordView) -> Value) -> Value {
    bytes.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) -> Value in
      guard let view = RecordView(stored: bytes) else {
        preconditionFailure("a verified record at offset \(offset) is malformed")
      }
      return body(view)
    }
  }
}
