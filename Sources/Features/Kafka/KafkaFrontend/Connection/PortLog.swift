import KafkaWire
import LogAPI
import LogState
import Logging
import Metrics
import NIOCore
import Synchronization

/// Logs and counts what happens on the port. Requests have the same levels and fields as gRPC calls. Any thread.
final class PortLog: Sendable {
  private struct Counts {
    var durations: [APIKey: DurationHistogram] = [:]
    var denials: [APIKey: UInt64] = [:]
    var closings: [CloseReason.Kind: UInt64] = [:]
  }

  let connections = Atomic(0)
  let receivedBytes = Atomic(0)
  let sentBytes = Atomic(0)
  private let counts = Mutex(Counts())
  private let logger: Logger

  init(_ logger: Logger) { self.logger = logger }

  func ended(_ api: APIKey, _ subject: String, at peer: String, took: TimeAmount) {
    let nanoseconds = UInt64(clamping: took.nanoseconds)
    counts.withLock {
      $0.durations[api, default: DurationHistogram()].record(nanoseconds: nanoseconds)
    }
    logger.debug(
      "a call ended",
      metadata: [
        "method": "kafka/\(api.name)", "subject": "\(subject)", "peer": "\(peer)",
        "duration_ms": .stringConvertible(nanoseconds / 1_000_000),
      ])
  }

  func denied(
    _ api: APIKey, _ action: String, on object: String?, to subject: String, clientId: String,
    at peer: String
  ) {
    counts.withLock { $0.denials[api, default: 0] += 1 }
    let denial = ErrorReport.aclDenied(
      subject: subject, action: action, object: Self.shortened(object: object ?? "*"))
    logger.info(
      "a call ended",
      metadata: [
        "method": "kafka/\(api.name)", "subject": "\(subject)", "peer": "\(peer)",
        "client_id": "\(Self.shortened(clientId))", "code": "PERMISSION_DENIED",
        "reason": "\(ErrorReason.aclDenied.name)", "error": "\(denial.message)",
      ])
  }

  func closed(_ peer: String, of subject: String?, _ reason: CloseReason) {
    counts.withLock { $0.closings[reason.kind, default: 0] += 1 }
    var metadata: Logger.Metadata = ["peer": "\(peer)", "reason": "\(reason.text)"]
    if let subject { metadata["subject"] = "\(subject)" }
    logger.info("a Kafka connection was closed", metadata: metadata)
  }

  /// The start of a client's text.
  static func shortened(_ text: String) -> String {
    String(decoding: text.utf8.prefix(128), as: UTF8.self)
  }

  /// Keeps every valid name whole, also an escaped one.
  static func shortened(object: String) -> String {
    String(decoding: object.utf8.prefix(3 * KafkaGroupName.maxBytes), as: UTF8.self)
  }

  var metrics: String {
    let counts = counts.withLock { $0 }
    let used = APIKey.allCases.compactMap { api in counts.durations[api].map { (api, $0) } }
    var text = MetricsText()
    text.write(
      "distlog_kafka_connections", .gauge, "Open connections to the Kafka port.",
      connections.load(ordering: .relaxed))
    text.write(
      "distlog_kafka_received_bytes_total", .counter, "Bytes received on the Kafka port.",
      receivedBytes.load(ordering: .relaxed))
    text.write(
      "distlog_kafka_sent_bytes_total", .counter, "Bytes sent on the Kafka port.",
      sentBytes.load(ordering: .relaxed))
    text.histogram(
      "distlog_kafka_request_duration_seconds", "Time from a Kafka request to its answer.",
      used.map { ([("api", $0.name)], $1) })
    let denied = "distlog_kafka_denied_requests_total"
    text.begin(denied, .counter, "Kafka requests of which the access rules denied all or a part.")
    for (api, _) in used { text.add(denied, [("api", api.name)], counts.denials[api] ?? 0) }
    let closed = "distlog_kafka_closed_connections_total"
    text.begin(closed, .counter, "Kafka connections that the server closed because of a fault.")
    for kind in CloseReason.Kind.allCases {
      text.add(closed, [("reason", kind.rawValue)], counts.closings[kind] ?? 0)
    }
    return text.text
  }
}
