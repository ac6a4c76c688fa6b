import GRPCWire
import LogAPI
import LogOperations
import Protobuf

/// Notices an erasure in JSON whose keys or tags were not encoded.
///
/// They must be base64, but many plain ones pass for that, such as each UUID. They would match nothing, and the erasure would
/// look like a success. So a dry run first searches for the strings as they are written, and a match refuses the request.
enum UnencodedTerms {
  /// The request for that dry run; nil if the erasure names no key or tag.
  /// - Parameter message: the valid `EraseRequest` that `json` stands for.
  static func dryRun(of message: [UInt8], writtenAs json: UnsafeRawBufferPointer)
    throws(OperationError) -> [UInt8]?
  {
    guard var request = try? EraseRequest(serialized: message),
      case let count = request.keys.count + request.tags.count, count > 0
    else { return nil }
    let members = JSONMembers(all: try JSONPart(bytes: json, name: "the body").members(limit: 64))
    func strings(_ name: String) throws(OperationError) -> [[UInt8]] {
      let all: [JSONPart] = try members[name]?.unlessNull?.elements(limit: count) ?? []
      return try all.map { part throws(OperationError) in Array(try part.string().utf8) }
    }
    (request.keys, request.tags, request.dryRun) = (try strings("keys"), try strings("tags"), true)
    return request.serialized()
  }

  /// Nil if the erasure may run. After a denial or an invalid request it does, to get its own answer and audit line. After any
  /// other failure, such as an election, it might succeed unchecked.
  static func refusal(after dryRun: Result<[UInt8], Status>) -> OperationError? {
    switch dryRun {
    case .failure(let status):
      return [.permissionDenied, .invalidArgument].contains(status.code)
        ? nil : OperationError(status)
    case .success(let response):
      guard let found = try? EraseResponse(serialized: response),
        found.records > 0 || found.matches.contains(where: { $0 > 0 })
      else { return nil }
      return .badRequest(
        "records have one of these strings as their key or tag, but here they must be base64: encode them. Nothing was erased"
      )
    }
  }
}
