import ClientProgram
import DistlogClient
import JSON
import LogAPI

/// What `erase` prints about the records that it has found.
struct ErasureReport {
  var response: EraseResponse
  /// "key" or "tag".
  let kind: String
  /// As the user has given them.
  let terms: [String]

  var erasure: Erasure? { ErasureResult(response).erasure }

  var summary: String {
    RecordsText.count(response.records)
      + (response.logs.isEmpty ? "" : " of \(Self.listed(response.logs.map(\.name)))")
  }

  /// A table of the records of each term; empty unless there are several.
  var counts: String {
    guard response.matches.count > 1 else { return "" }
    var table: Table = Table([(kind.uppercased(), .left), ("RECORDS", .right)])
    for (term, count) in zip(terms, response.matches) { table.add([term, String(count)]) }
    return table.text
  }

  /// Why records of the person may remain. After an erasure, its failure has the advice.
  var warnings: [String] {
    var texts: [String] = []
    let unmatched: [String] = zip(terms, response.matches).filter { $0.1 == 0 }.map(\.0)
    if terms.count > 1, !unmatched.isEmpty {
      texts.append(
        "no record has the \(kind)\(unmatched.count > 1 ? "s" : "") \(Self.listed(unmatched.map(\.debugDescription))): "
          + "check the spelling, unless this is a repeat")
    } else if response.records == 0, response.skipped.isEmpty {
      let term: String = terms.count == 1 ? " the \(kind) \(terms[0].debugDescription)" : ""
      texts.append("no record matches\(term): check the spelling, unless this is a repeat")
    }
    guard response.erasure == nil else { return texts }
    return texts + response.advice.map { "the erasure does what it can, but \($0)" }
  }

  var json: JSONObject {
    var (object, logs): (JSONObject, JSONObject) = (JSONObject(), JSONObject())
    for log in response.logs { logs.set(log.name, log.records) }
    object.set("records", response.records)
    object.set("logs", logs)
    object.set(
      "matches",
      zip(terms, response.matches).map { (term, count) -> JSONObject in
        var match: JSONObject = JSONObject()
        match.set(kind, term)
        match.set("records", count)
        return match
      })
    object.set("skipped", response.skipped)
    object.set("unconfirmed", response.unconfirmed)
    object.set("erasure", erasure?.json)
    return object
  }

  func json(isFinished: Bool, remains: String?) -> JSONObject {
    var object: JSONObject = json
    object.set("finished", isFinished)
    object.set("remains", remains)
    return object
  }

  private static func listed(_ names: [String]) -> String {
    names.prefix(5).joined(separator: ", ")
      + (names.count > 5 ? " and \(names.count - 5) more" : "")
  }
}
