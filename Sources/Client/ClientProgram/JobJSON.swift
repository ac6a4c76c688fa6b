internal import DistlogClient
internal import JSON
internal import LogAPI

/// The members with which a JSON line makes its record a job, as on the HTTP port.
enum JobJSON {
  static let names: [String] = ["id", "delay", "at"]

  /// - Parameter defaults: for the members that the line lacks.
  static func fields(
    _ member: (String) throws(RecordJSON.Unreadable) -> JSONValue?, defaults: JobFields
  ) throws(RecordJSON.Unreadable) -> JobFields {
    var fields: JobFields = defaults
    switch try member("id") {
    case nil, .null: break
    case .string(let id) where !id.isEmpty: fields.id = id
    default: throw RecordJSON.Unreadable(reason: "\"id\" must be a text that is not empty")
    }
    let (delay, time): (Duration?, UInt64?) = try (delay(member("delay")), time(member("at")))
    guard delay == nil || time == nil else {
      throw RecordJSON.Unreadable(reason: "a job has \"delay\" or \"at\", not both", isUsage: true)
    }
    fields.due = delay.map { .after($0) } ?? time.map { .at($0) } ?? fields.due
    return fields
  }

  private static func delay(_ value: JSONValue?) throws(RecordJSON.Unreadable) -> Duration? {
    switch value {
    case nil, .null: return nil
    case .number(let text):
      if let seconds = Double(text), (0..<1e10).contains(seconds) { return .seconds(seconds) }
    case .string(let text): if let delay = DurationText.parse(text) { return delay }
    default: break
    }
    throw RecordJSON.Unreadable(
      reason: "\"delay\" must be a number of seconds, or a duration such as \"10m\"")
  }

  private static func time(_ value: JSONValue?) throws(RecordJSON.Unreadable) -> UInt64? {
    switch value {
    case nil, .null: return nil
    case .string(let text): if let time = CalendarTime.parse(text) { return time }
    default: break
    }
    throw RecordJSON.Unreadable(
      reason: "\"at\" must be a time with its zone, such as \"2030-01-31T12:00:00Z\"")
  }
}
