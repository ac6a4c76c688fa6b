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

  init?(_ path: String) {
    if path.utf8.starts(with: "/v1/keys/".utf8) {
      self = .keys(log: String(path.dropFirst("/v1/keys/".count)))
      return
    }
    for source in WorkSource.allCases where path.utf8.starts(with: source.prefix.utf8) {
      guard case let rest = path.dropFirst(source.prefix.count), rest.hasSuffix("/work") else {
        return nil
      }
      self = .work(source, name: String(rest.dropLast("/work".count)))
      return
    }
    let isRecords = path.utf8.starts(with: "/v1/records/".utf8)
    guard isRecords || path.utf8.starts(with: "/v1/cursors/".utf8) else { return nil }
    let names = path.utf8.split(
      separator: UInt8(ascii: "/"), maxSplits: isRecords ? 3 : 4, omittingEmptySubsequences: false
    )
    .dropFirst(3).map { String(decoding: $0, as: UTF8.self) }
    // Many libraries escape the star.
    let log = names[0].lowercased().hasSuffix("%2a") ? names[0].dropLast(3) + "*" : names[0]
    self =
      isRecords
      ? .records(log: log)
      : names.count == 1 ? .cursors(log: log) : .cursor(log: log, name: names[1])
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
  var methods: [String: LogMethod] {
    switch self {
    case .records, .work: ["POST": .produce]
    case .keys: ["GET": .getLatest]
    case .cursors: ["GET": .listCursors]
    case .cursor: ["GET": .getCursor, "PUT": .commitCursor, "DELETE": .deleteCursor]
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

  /// The names that the query can have. A condition with a misspelt one must not be ignored.
  var parameters: [String] {
    switch self {
    case .records: ["expectedOffset", "partitioner"]
    case .keys: ["key", "encoding", "timeout"]
    case .cursors: ["prefix", "after", "afterLog"]
    case .cursor: ["partitions"]
    case .work: []
    }
  }
}

/// From where a worker takes its records.
enum WorkSource: CaseIterable {
  case group, queue

  var prefix: String { self == .group ? "/v1/groups/" : "/v1/queues/" }
}
