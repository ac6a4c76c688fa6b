import AccessControl
import HTTP1
import LogAPI

/// Finds the parts of a request that have no effect. Released versions accept them, so the response names them in a header.
/// It never repeats a value, which may be a secret.
struct IgnoredInput {
  static let producerHeaders: [String] = ["producer-id", "producer-epoch", "producer-seq"]
  private static let maxWarnings: Int = 8
  private static let maxNameBytes: Int = 40
  /// A client that sends one of these relies on it.
  private static let conditions: [String] = [
    "if-match", "if-none-match", "if-unmodified-since", "idempotency-key", "last-event-id",
  ]

  let request: HTTPRequest

  /// The header Distlog-Warning, a list of strings (RFC 9110 section 5.6); none if all input has an effect.
  /// - Parameter ofBody: what the route has found in the body.
  func headers(adding ofBody: [String]) -> Headers {
    let found: [String] = queryWarnings + headerWarnings + ofBody
    guard !found.isEmpty else { return [] }
    var seen: Set<String> = []
    let all: [String] = found.filter { seen.insert($0).inserted }
    var shown: [String] = Array(all.prefix(Self.maxWarnings))
    if all.count > shown.count { shown.append("and \(all.count - shown.count) more") }
    return [("distlog-warning", shown.map { "\"\($0)\"" }.joined(separator: ", "))]
  }

  // MARK: The query

  private var queryWarnings: [String] {
    guard !request.query.isEmpty else { return [] }
    let known: [String] = knownParameters
    return request.query.compactMap { name, value -> String? in
      guard known.contains(name) else {
        if name.isEmpty, value.isEmpty { return nil }
        return "the parameter \(Self.unknown(name, among: known))"
      }
      if let condition = obstacle(to: name) {
        return "the parameter \(name) has no effect \(condition)"
      }
      return request.parameter(name) == value
        ? nil : "the parameter \(name) is repeated: the first counts"
    }
  }

  private var knownParameters: [String] {
    if request.streamPath != nil {
      guard request.method == "GET" else { return [] }
      return [
        "offset", "time", "tail", "live", "cursor", "timeout", "limit", "view", "encoding",
        "partitions", "key", "onLost",
      ]
    }
    if let route = LogRoute(request.path) { return route.parameters }
    switch request.path {
    case "/": return request.method == "GET" ? ["offset", "log"] : ["log"]
    case "/v1/logs": return ["prefix", "after", "sort", "skip", "limit", "partitions"]
    case "/v1/consumers": return ["prefix", "topic", "skip", "limit", "partitions"]
    case "/v1/group": return ["name"]
    case "/v1/letters": return ["group", "log", "from", "to"]
    case "/readyz": return ["verbose"]
    case "/ui", "/ui/": return ["log", "view", "topic", "group", "cursor"]
    default: return []
    }
  }

  /// What keeps a parameter of this route from having an effect.
  private func obstacle(to name: String) -> String? {
    guard request.streamPath != nil else {
      return name == "afterLog" && LogRoute(request.path)?.log != nil ? "on a single log" : nil
    }
    let isTopic: Bool = has("partitions")
    switch name {
    case "key", "onLost": return isTopic ? nil : "without partitions=all"
    case "encoding" where !hasView: return "without view="
    case "cursor" where !isTopic && !has("live"): return "without live= or partitions=all"
    case "tail" where has("offset") || has("time"): return "with offset= or time="
    case "time" where has("offset"): return "with offset="
    case "timeout" where isSSE: return "with live=sse"
    case "limit" where isSSE && hasView: return "with live=sse and view="
    default: return nil
    }
  }

  private func has(_ parameter: String) -> Bool { request.parameter(parameter) != nil }
  private var isSSE: Bool { request.parameter("live") == "sse" }
  private var hasView: Bool { (try? StreamQuery.Options(request))?.view != nil }

  // MARK: Headers

  private var headerWarnings: [String] {
    request.headers.compactMap { name, value -> String? in
      guard
        name.hasPrefix("stream-") || name.hasPrefix("producer-") || name.hasPrefix("distlog-")
          || Self.conditions.contains(name)
      else { return nil }
      let known: [String] = knownHeaders
      guard known.contains(name) else { return "the header \(Self.unknown(name, among: known))" }
      guard name == "stream-closed" else { return nil }
      guard request.values(name).first == value else {
        return "the header \(name) is repeated: the first counts"
      }
      return ["true", "false"].contains(value.lowercased())
        ? nil : "the header \(name) has no effect unless it is true"
    }
  }

  private var knownHeaders: [String] {
    if case .records? = LogRoute(request.path) { return Self.producerHeaders }
    if request.path.hasPrefix("/log.v1.") { return ["distlog-cluster"] }
    guard request.streamPath != nil else { return [] }
    switch request.method {
    case "GET" where isSSE: return hasView ? ["last-event-id"] : []
    case "GET": return has("partitions") ? [] : ["if-none-match"]
    case "POST":
      return ["stream-closed", "stream-seq"] + Self.producerHeaders
    case "PUT":
      return ["stream-closed", "stream-ttl", "stream-expires-at", "distlog-partitions"]
        + LogSetting.headers
    default: return []
    }
  }

  // MARK: Text

  private static func unknown(_ name: String, among known: [String]) -> String {
    let advice: String? = Nearest.misspelt(as: name, among: known).map { ": did you mean \($0)?" }
    return "\(escaped(name)) has no effect on this request\(advice ?? "")"
  }

  /// Percent-encodes a client's text, so that it can end neither the string nor the header.
  private static func escaped(_ name: String) -> String {
    name.utf8.prefix(maxNameBytes).map { byte -> String in
      let character = Character(Unicode.Scalar(byte))
      let isPlain: Bool = character.isLetter || character.isNumber || "-_.".contains(character)
      if character.isASCII, isPlain { return String(character) }
      return (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
    }.joined()
  }
}
