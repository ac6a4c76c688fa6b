import GRPCWire
import LogAPI
import Protobuf
import RPC

extension LogMethod {
  /// Nil if the request names no object for the access rules.
  var objectField: ObjectField? {
    let denial: @Sendable (Status, String) -> Status = { status, log in
      // Rules name topics, not partitions.
      let topic = String(decoding: log.utf8.prefix { $0 != UInt8(ascii: "@") }, as: UTF8.self)
      return refusing(status.naming(LogName.meant(by: topic)))
    }
    return switch self {
    case .produce, .produceStream: ObjectField([8], denial: denial)
    case .produceAll: ObjectField([8], in: 1, denial: denial)
    case .consume, .consumeStream: ObjectField([8, 23], denial: denial)
    default:
      switch row.object {
      case .log, .logOrPrefix: ObjectField([1], denial: denial)
      case .group, .anyGroup, .queue: ObjectField([1]) { $1.isEmpty ? $0 : $0.naming($1) }
      case .cluster, .partOfCluster, .transaction, .several: nil
      }
    }
  }
}

extension Status {
  fileprivate func naming(_ object: String) -> Status {
    guard let details = errorInfo()?.metadata, let subject = details["subject"],
      let action = details["action"]
    else { return self }
    return .aclDenied(
      subject: subject, action: action,
      object: String(decoding: object.utf8.prefix(TopicPartition.maxNameBytes), as: UTF8.self))
  }
}
