import JSON
import LogAPI
import ProtobufJSON
import TextFormats

/// The input is the name of a message of log.proto, a space, and its JSON. What is accepted must be valid JSON, and keep
/// its meaning when it is printed and read again.
enum MessageJSONFuzz {
  private static let schema: Result<ProtobufSchema, any Error> = Result {
    try ProtobufSchema(
      descriptors: Base64.decode(PublishedDescriptors.base64) ?? [], package: "log.v1")
  }

  static let seeds: [[UInt8]] = [
    #"ProduceRequest {"log":"a\u00e9\n","records":[{"value":"-_8","headers":[{"name":"h"}]}],"expected_offset":0}"#,
    #"CreateLogRequest {"config":{"retentionMs":"-1.5e3","compact":"TOGGLE_ON","readOnly":7,"labels":{"a":""}}}"#,
    #"ReadGroupRequest {"slots":[0,"4294967295"],"positions":[18446744073709551615],"group":null}"#,
    #"Cursor {"updatedUnixNano":"1","partitionCursors":[{"partitionCursors":[{}]}]}"#,
    #"StatusResponse {"limits":{"":"0","b":1},"bucket":{"disputed":true}}"#,
  ].map { Array($0.utf8) }

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    guard case .success(let schema) = schema else { throw FuzzFinding("log.proto has no schema") }
    var input = input
    let name = String(decoding: input.take(input.rest.firstIndex(of: 0x20) ?? 0), as: UTF8.self)
    let type: Int = schema.messages.firstIndex { $0.name == "log.v1." + name } ?? 0
    guard let message = try? schema.serialized(type, fromJSON: input.rest) else { return }
    try require(JSONSyntax.isValid(input.rest), "invalid JSON was accepted")
    let (first, second): ([UInt8], [UInt8])
    do {
      first = try schema.json(type, fromSerialized: message)
      let again: [UInt8] = try first.withUnsafeBytes { try schema.serialized(type, fromJSON: $0) }
      second = try schema.json(type, fromSerialized: again)
    } catch {
      throw FuzzFinding("an accepted message cannot be printed and read again: \(error)")
    }
    try require(first == second, "a message has changed by being printed and read")
  }
}
