import LogAPI
package import ProtobufJSON
import TextFormats

extension ProtobufSchema {
  /// The schema of log.proto.
  package static let published: ProtobufSchema = {
    do {
      return try ProtobufSchema(
        descriptors: Base64.decode(PublishedDescriptors.base64) ?? [], package: "log.v1")
    } catch {
      preconditionFailure("log.proto has no JSON mapping: \(error)")
    }
  }()
}
