import HTTP1
import LogAPI
import LogOperations

/// A path below /v1/records, /v1/keys, /v1/cursors, /v1/groups or /v1/queues.
enum LogRoute {
  case records(log: String)
  case keys(log: String)
  case cursors(log: String)
  case cursor(log: String, name: String)
  case work(WorkSource, name: String)

  /// - Parameter path: has only ASCII.
  init?(_ path: String) {
    if let log = path.after("/v1/records/") {
      self = .records(log: Self.unescapingStar(log))
    } else if let rest = path.after("/v1/queues/") ?? path.after("/v1/groups/") {
      guard rest.hasSuffix("/work") else { return nil }
      let name: String = rest.bytes(0..<rest.utf8.count - "/work".utf8.count)
      self = .work(path.hasPrefix("/v1/queues/") ? .queue : .group, name: name)
    } else if let log = path.after("/v1/keys/") {
      self = .keys(log: log)
    } else if let rest = path.after("/v1/cursors/") {
      let names = rest.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
      let log: String = Self.unescapingStar(String(names[0]))
      self = names.count == 1 ? .cursors(log: log) : .cursor(log: log, name: String(names[1]))
    } else {
      return nil
    }
  }

  /// Many libraries escape the star.
  private static func unescapingStar(_ log: String) -> String {
    log.hasSuffix("%2a") || log.hasSuffix("%2A") ? log.dropLast(3) + "*" : log
  }

  /// The path without names, for metrics and traces.
  var pattern: String {
    switch self {
    case .records: "/v1/records/{log}"
    case .keys: "/v1/keys/{log}"
    case .cursors: "/v1/cursors/{log}"
    case .cursor: "/v1/cursors/{log}/{name}"
    case .work(.group, _): "/v1/groups/{name}/work"
    case .work(.queue, _): "/v1/queues/{name}/work"
    }
  }

  /// The operations by HTTP method.
  var methods: KeyValuePairs<String, LogMethod> {
    switch self {
    case .records: ["POST": .produce]
    case .work(.group, _): ["POST": .joinGroup]
    case .work(.queue, _): ["POST": .workQueue]
    case .keys: ["GET": .getLatest]
    case .cursors: ["GET": .listCursors]
    case .cursor: ["DELETE": .deleteCursor, "GET": .getCursor, "PUT": .commitCursor]
    }
  }

  /// The log for which the access rules must allow a request; nil if it is about several.
  var log: String? {
    switch self {
    case .records(let log), .keys(let log), .cursor(let log, _): log
    case .cursors(let log): log.utf8.last == UInt8(ascii: "*") ? nil : log
    case .work: nil
    }
  }

  /// The names that the query can have.
  var parameters: [String] {
    switch self {
    case .records: ["expectedOffset", "unchangedSince", "partitioner"]
    case .keys: ["key", "encoding", "timeout"]
    case .cursors: ["prefix", "after", "afterLog"]
    case .cursor: ["partitions"]
    case .work: []
    }
  }
}

/// From where a worker takes its records.
enum WorkSource {
  case group, queue

  var prefix: String { self == .group ? "/v1/groups/" : "/v1/queues/" }
}

extension String {
  fileprivate func after(_ prefix: String) -> String? {
    hasPrefix(prefix) ? bytes(prefix.utf8.count..<utf8.count) : nil
  }

  fileprivate func bytes(_ range: Range<Int>) -> String {
    var text: String = self
    return text.withUTF8 { String(decoding: $0[range], as: UTF8.self) }
  }
}
