internal import DistlogClient
internal import JSON

/// An output in the response of the route of `--post`. It has the form of an HTTP worker's.
struct RouteOutput {
  private typealias Unreadable = RecordJSON.Unreadable

  let log: String
  let record: Record
  let partitioner: Partitioner?
  /// The value for a log of JSON, if it is a string without an encoding.
  let quotedValue: [UInt8]?

  static func all(in body: [UInt8]) throws -> [RouteOutput] {
    do {
      return try body.withUnsafeBytes { bytes in
        guard let result = RecordsViewJSON(bytes, impliesEncoding: true) else {
          throw Unreadable(reason: "it is no JSON object")
        }
        try RecordJSON.check(result.names, ["outputs", "id"], in: "a result")
        return try result.elements(of: "outputs").map(RouteOutput.init)
      }
    } catch let error as Unreadable {
      throw RecordCommand.Failure(description: "the route's result is invalid: \(error.reason)")
    }
  }

  private init(_ text: UnsafeRawBufferPointer) throws(Unreadable) {
    guard let output = RecordsViewJSON(text, impliesEncoding: true),
      case .string(let log)? = try output.value("log"), !log.isEmpty
    else { throw Unreadable(reason: "an output needs a \"log\"") }
    self.log = log
    let name: JSONValue? = try output.value("partitioner")
    partitioner = Partitioner.allCases.first { name == .string($0.rawValue) }
    guard name == nil || partitioner != nil else {
      throw Unreadable(reason: "\"partitioner\" must be murmur2 or crc32")
    }
    let job: JobFields = try JobJSON.fields(
      { member throws(Unreadable) in
        let value: JSONValue? = try output.value(member)
        if member == "id", case .number(let digits)? = value { return .string(digits) }
        return value
      }, defaults: JobFields())
    let plain: Record = try output.record(allowing: ["partitioner"])
    record = job.isEmpty ? plain : plain.asJob(job)
    let isString: Bool = output.text("value")?.first == UInt8(ascii: "\"")
    quotedValue =
      isString && output.text("encoding") == nil ? output.text("value").map(Array.init) : nil
  }
}
