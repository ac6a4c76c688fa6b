import ClusterProtocol
import TextFormats
package import LogAPI
import Replication
import Protobuf
import Raft

/// A write of the Durable Streams protocol: it creates a log, appends to it, closes it, or several of these at once.
package struct StreamRequest {
  /// A valid name.
  package let log: String
  package var contentType = ""
  /// Creates the log with these settings.
  package var creates: LogConfig?
  package var closes = false
  package var producer: (id: String, epoch: UInt64, sequence: UInt64)?
  /// The header Stream-Seq; empty if there is none.
  package var order = ""
  /// Set if the body is the data of one event: the headers of its record.
  package var eventHeaders: [LogAPI.Header]?

  package init(log: String) { self.log = log }

  /// The actions in the access rules that the request needs.
  package func actions(hasRecords: Bool) -> [String] { write.actions(hasRecords: hasRecords) }

  /// The default log is a stream of bytes that always exists, and has none of the state that the protocol adds.
  package func checkPermanentLog() throws(OperationError) {
    guard LogName.isPermanent(log) else { return }
    if let config = creates,
      closes || config.expireIdleMs > 0 || config.expiresUnixNano > 0
    {
      throw OperationError(
        reason: .logDiffers, "the log \"default\" exists, is open and never expires")
    }
    guard !closes, producer == nil, order.isEmpty else {
      throw OperationError(
        reason: .notImplemented,
        "the log \"default\" cannot be closed, and knows neither Producer-Id nor Stream-Seq: use a named log"
      )
    }
    guard MediaType.essence(of: contentType) == MediaType.bytes else {
      throw OperationError(
        reason: .contentTypeMismatch,
        "the log has the content type \(MediaType.bytes): send that as Content-Type")
    }
  }

  /// `eventHeaders` as they are stored: as the fields of a record that has nothing else.
  var encodedHeaders: [UInt8] {
    guard let eventHeaders else { return [] }
    var record = Record()
    record.headers = eventHeaders
    return record.serialized()
  }

  /// Whether it may be repeated if its outcome is unknown.
  var isIdempotent: Bool { producer != nil || creates != nil }

  /// With empty settings if it creates a log.
  var write: StreamWrite {
    var write = StreamWrite()
    write.contentType = MediaType.essence(of: contentType)
    write.creates = creates.map { _ in LogSettings() }
    write.closes = closes
    write.producer = producer.map { StreamProducer($0.id, epoch: $0.epoch, sequence: $0.sequence) }
    write.order = order
    return write
  }
}
