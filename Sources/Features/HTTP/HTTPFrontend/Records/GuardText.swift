import HTTP1
import LogAPI
import LogOperations
import Protobuf

/// Guards as HTTP clients see them. A history returns one in a header, and a write or a later read passes it on in the same header.
enum GuardText {
  static let header: String = "distlog-guard"

  static func text(of seen: Guard) -> String {
    var start: Guard = seen
    var end: Guard = Guard()
    swap(&start.erasures, &end.erasures)
    return PositionText.text(of: start.serialized() + end.serialized())
  }

  /// The guards of a write: those of histories, and one for the written keys if the query has `unchangedSince`.
  static func guards(of request: HTTPRequest) throws(OperationError) -> [Guard] {
    var guards: [Guard] = []
    // Libraries join the values of a repeated header with commas.
    for list in request.values(header) {
      for text in list.split(separator: ",", omittingEmptySubsequences: false) {
        guards.append(try parse(String(text.filter { !$0.isWhitespace })))
      }
    }
    if let offset = try request.number("unchangedSince", 0...UInt64.max) {
      var simple: Guard = Guard()
      simple.offset = offset
      guards.append(simple)
    }
    return guards
  }

  /// The guard after which a read goes on, if it has one.
  static func start(of request: HTTPRequest) throws(OperationError) -> Guard? {
    try request.header("Distlog-Guard").map(parse)
  }

  /// `text` puts the count of erasures last, so a text that was cut short lacks it. The libraries' form is taken, too.
  private static func parse(_ text: String) throws(OperationError) -> Guard {
    guard let seen = Guard(text: text) ?? (try? Guard(serialized: PositionText.bytes(of: text))),
      seen.history != nil, seen.erasures != 0, !seen.keys.isEmpty || !seen.tags.isEmpty
    else {
      throw .badRequest(
        "Distlog-Guard must be that header of a read with key= or tag=, unchanged; for an offset, use ?unchangedSince="
      )
    }
    return seen
  }
}
