internal import DistlogClient
internal import JSON
internal import LogAPI

/// The members with which a JSON line makes its record a job, as on the HTTP port.
enum JobJSON {
  private typealias Refusal = JobTimeParser.Refusal

  static let names: [String] = ["id", "delay", "at"]

  /// - Parameter defaults: for the members that the line lacks.
  static func fields(
    _ member: (String) throws(RecordJSON.Unreadable) -> JSONValue?, defaults: JobFields
  ) throws(RecordJSON.Unreadable) -> JobFields {
    var fields: JobFields = defaults
    switch try member("id") {
    case nil, .null: break
    case .string(let id) where !id.isEmpty: fields.id = id
    case .number(let id) where UInt64(id) != nil: fields.id = id
    default:
      throw RecordJSON.Unreadable(reason: "\"id\" must be a text that is not empty, or a count")
    }
    let delay: Duration? = try parse(member("delay")) { text, isNumber throws(Refusal) in
      try JobTimeParser.json.delay(text, isSeconds: isNumber)
    }
    let time: UInt64? = try parse(member("at")) { text, _ throws(Refusal) in
      try JobTimeParser.json.time(text)
    }
    guard delay == nil || time == nil else {
      throw RecordJSON.Unreadable(reason: "a job has \"delay\" or \"at\", not both", isUsage: true)
    }
    fields.due = delay.map { .after($0) } ?? time.map { .at($0) } ?? fields.due
    return fields
  }

  private static func parse<Value>(
    _ member: JSONValue?, with parser: (String, _ isNumber: Bool) throws(Refusal) -> Value
  ) throws(RecordJSON.Unreadable) -> Value? {
    do {
      switch member {
      case nil, .null: return nil
      case .number(let text): return try parser(text, true)
      case .string(let text): return try parser(text, false)
      default: return try parser("", false)
      }
    } catch {
      throw RecordJSON.Unreadable(reason: error.text)
    }
  }
}
