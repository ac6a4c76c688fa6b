import LogAPI
import Protobuf

/// A `CommitGroupRequest` of which only the group is read. A follower forwards the bytes, and the leader parses them.
package struct SerializedCommit: Sendable {
  private static let maxBytes = 4 << 20

  package let group: String
  private let bytes: [UInt8]

  package init(_ bytes: [UInt8]) throws(OperationError) {
    guard bytes.count <= Self.maxBytes else {
      throw .invalid("appends", "\(bytes.count) bytes, the limit is \(Self.maxBytes)")
    }
    self.bytes = bytes
    group = try bytes.withUnsafeBytes(Self.group).get()
  }

  package func serialized() -> [UInt8] { bytes }

  func parsed(by validator: RequestValidator) throws(OperationError) -> ParsedCommit {
    try bytes.withUnsafeBytes { message in
      Result { () throws(OperationError) in try ParsedCommit(message, validator) }
    }.get()
  }

  private static func group(in message: UnsafeRawBufferPointer) -> Result<String, OperationError> {
    var reader = WireReader(message)
    var name = ""
    do throws(ProtobufError) {
      while let tag = try reader.next() {
        switch tag {
        case .length(1): name = try reader.string(field: 1)
        default: try reader.skip(tag)
        }
      }
    } catch {
      return .failure(.undecodable(CommitGroupRequest.descriptorName, error))
    }
    return .success(name)
  }
}
