import AccessControl
import HTTP1
import LogAPI
import LogOperations

/// The parameters and headers that a request's route obeys. A request with others is refused before it has any effect,
/// because its client relies on them: `DELETE ?dryRun=true` must not delete.
///
/// Headers are judged only if they are conditions, or have the prefix of distlog or of Durable Streams. All others may come
/// from a browser or a proxy. The route itself checks the values, and which parameters go together.
struct RequestInput {
  private static let producerHeaders: [String] = ["producer-id", "producer-epoch", "producer-seq"]
  private static let streamParameters: [String] = [
    "offset", "time", "tail", "live", "cursor", "timeout", "limit", "view", "encoding",
    "partitions", "key", "tag", "withTag", "backward", "onLost",
  ]
  private static let maxShownBytes: Int = 64

  private let request: HTTPRequest
  private let route: LogRoute?

  init(_ reply: Reply) { (request, route) = (reply.request, reply.logRoute) }

  func check() throws(OperationError) {
    if !request.query.isEmpty, let known = parameters { try checkQuery(among: known) }
    for (name, value) in request.headers where isReliedOn(name) {
      try check(header: name, value)
    }
  }

  private var isRead: Bool { request.method == "GET" || request.method == "HEAD" }

  // MARK: The query

  /// Nil for /metrics, to which scrapers add parameters of their own, and for paths without a page.
  private var parameters: [String]? {
    if request.streamPath != nil { return isRead ? Self.streamParameters : [] }
    if let route { return route.parameters }
    switch request.path {
    case "/": return isRead ? ["offset", "log"] : ["log"]
    case "/v1/logs": return ["prefix", "after", "sort", "skip", "limit", "partitions"]
    case "/v1/consumers": return ["prefix", "topic", "skip", "limit", "partitions"]
    case "/v1/group": return ["name"]
    case "/v1/letters": return ["group", "log", "from", "to"]
    case "/v1/cluster", "/v1/whoami", "/v1/openapi.json": return []
    default: return request.isForMethod ? [] : nil
    }
  }

  private func checkQuery(among known: [String]) throws(OperationError) {
    for (name, value) in request.query where !name.isEmpty || !value.isEmpty {
      if known.contains(name) {
        let mayRepeat: Bool = request.streamPath != nil && ["key", "tag", "withTag"].contains(name)
        guard !mayRepeat, request.parameter(name) != value else { continue }
        throw .badRequest("the query has \(name) more than once")
      }
      // As in `key[ne]`, `key.0` or `filter[key]`.
      let part: Substring? = name.split { "[].".contains($0) }.first { known.contains(String($0)) }
      let meant: String? = part.map(String.init) ?? Nearest.misspelt(as: name, among: known)
      // Scripts add `_` to get past caches. Durable Streams' conformance suite demands that reads ignore unknown parameters.
      if isRead, name == "_" || request.streamPath != nil && meant == nil { continue }
      let advice: String =
        meant.map { "did you mean \($0)?" } ?? advice(onParameter: name, among: known)
      throw .badRequest("unknown parameter \"\(name.prefix(Self.maxShownBytes))\": \(advice)")
    }
  }

  private func advice(onParameter name: String, among known: [String]) -> String {
    if request.streamPath != nil, request.method == "DELETE" {
      return "DELETE removes the whole log; to remove old records, call /log.v1.Logs/TruncateLog"
    }
    if request.streamPath != nil, LogRoute.records(log: "").parameters.contains(name) {
      return "use \(name)= on /v1/records/<log>"
    }
    return "this request takes \(known.isEmpty ? "none" : known.joined(separator: ", "))"
  }

  // MARK: Headers

  /// A read is safe to repeat, and is right whatever the client has cached.
  private func isReliedOn(_ header: String) -> Bool {
    switch header {
    case "if-match", "last-event-id": true
    case "if-none-match", "if-unmodified-since", "idempotency-key": !isRead
    case CloudEvent.prefix + "specversion": !isRead
    default:
      header.hasPrefix("stream-") || header.hasPrefix("producer-") || header.hasPrefix("distlog-")
    }
  }

  private var headers: [String] {
    if case .records? = route { return Self.producerHeaders + [GuardText.header] }
    if request.isForMethod { return ["distlog-cluster"] }
    guard request.streamPath != nil else { return [] }
    switch request.method {
    case "GET":
      let hasEventIDs: Bool =
        request.parameter("live") == "sse" && (try? StreamQuery.Options(request))?.view != nil
      return [GuardText.header] + (hasEventIDs ? ["last-event-id"] : [])
    case "POST": return ["stream-closed", "stream-seq", "ce-specversion"] + Self.producerHeaders
    case "PUT":
      return ["stream-closed", "stream-ttl", "stream-expires-at", "distlog-partitions"]
        + LogSetting.headers
    default: return []
    }
  }

  private func check(header name: String, _ value: String) throws(OperationError) {
    let known: [String] = headers
    if known.contains(name) {
      guard request.firstValue(name) != value, name != GuardText.header else { return }
      throw .badRequest("the request has the header \(name) more than once")
    }
    // Any other value counts as no header (Durable Streams, section 4.1). The route answers forks with 501.
    if name == "stream-closed", value.lowercased() != "true" { return }
    if name.hasPrefix("stream-fork"), request.streamPath != nil { return }
    let advice: String =
      Nearest.misspelt(as: name, among: known).map { "did you mean \($0)?" }
      ?? advice(onHeader: name)
    throw .badRequest(
      "this request cannot obey the header \(name.prefix(Self.maxShownBytes)): \(advice)")
  }

  private func advice(onHeader name: String) -> String {
    if name == "last-event-id" { return "it needs live=sse and view=records" }
    if name == GuardText.header {
      return "it needs a POST to /v1/records/<log>, or a GET of /v1/stream/<log>"
    }
    if name.hasPrefix(CloudEvent.prefix) {
      return "POST a CloudEvent in binary mode to /v1/stream/<log>"
    }
    if name.hasPrefix("if-") {
      return "remove it; Distlog-Guard or ?expectedOffset= on /v1/records makes a write conditional"
    }
    guard name == "idempotency-key" || name.hasPrefix("producer-") else { return "remove it" }
    return request.isForMethod
      ? "Producer-Id works on /v1/records and /v1/stream; a method has producerId in its request"
      : "remove it; Producer-Id, Producer-Epoch and Producer-Seq make a POST to /v1/records or /v1/stream safe to repeat"
  }
}
