import Metrics
package import NIOCore
import Synchronization

/// Counts HTTP requests by page, method and status.
package final class HTTPStatistics: Sendable {
  private struct Key: Hashable {
    var page: String
    var method: String
    var status: Int
  }

  private struct Values {
    var counts: [Key: UInt64] = [:]
    var durations: [String: DurationHistogram] = [:]
  }

  private let values = Mutex(Values())

  /// Paths and methods that have a name of their own in the metrics. All others are counted as "other", because clients
  /// could invent any number of them.
  private static let pages = [
    "/", "/metrics", "/v1/whoami", "/v1/stream/{log}", "/v1/cluster", "/v1/logs", "/ui", "/livez",
    "/readyz", "/leader", "/version", "/v1/records/{log}", "/v1/cursors/{log}",
    "/v1/cursors/{log}/{name}", "/v1/keys/{log}", "/v1/groups/{name}/work",
    "/v1/queues/{name}/work",
  ]
  private static let methods = ["GET", "HEAD", "POST", "PUT", "DELETE"]

  init() {}

  package func count(_ method: String, _ path: String, _ status: Int, took: TimeAmount) {
    let page = Self.pages.contains(path) ? path : "other"
    let method = Self.methods.contains(method) ? method : "other"
    values.withLock { values in
      values.counts[Key(page: page, method: method, status: status), default: 0] += 1
      values.durations[page, default: DurationHistogram()].record(
        nanoseconds: UInt64(max(0, took.nanoseconds)))
    }
  }

  func write(to text: inout MetricsText) {
    let values = values.withLock { $0 }
    text.begin("distlog_http_requests_total", .counter, "HTTP requests with a response.")
    for (key, count) in values.counts.sorted(by: { "\($0.key)" < "\($1.key)" }) {
      text.add(
        "distlog_http_requests_total",
        [("route", key.page), ("method", key.method), ("status", "\(key.status)")], count)
    }
    text.histogram(
      "distlog_http_request_duration_seconds", "Time from an HTTP request to its response.",
      values.durations.sorted { $0.key < $1.key }.map { ([("route", $0.key)], $0.value) })
  }
}
