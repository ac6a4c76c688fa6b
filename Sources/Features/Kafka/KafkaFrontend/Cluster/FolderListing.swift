import CommitLog
import KafkaWire
import LogAPI
import LogOperations
import Protobuf

/// Answers DescribeLogDirs: this server's data folder, with the sizes of the partitions that the caller may describe.
enum FolderListing {
  private typealias Topic = KafkaTopic<KafkaDescribeLogDirsResponse.Partition>

  /// Memory for a partition and its encoding, with the name of a topic.
  private static let bytesOfPartition: Int = 384

  static func describe(
    _ request: KafkaDescribeLogDirsRequest, _ call: KafkaCall<KafkaDescribeLogDirsResponse>
  ) {
    guard call.authorize(.getStatus, on: LogName.default) else {
      return call.respond(.init { $0.errorCode = .clusterAuthorizationFailed })
    }
    guard call.loop.core.memberRefusal == nil else {
      return call.respond(.init { $0.errorCode = .kafkaStorageError })
    }
    let (core, folder): (LogServiceCore, String) = (
      call.loop.core, call.loop.configuration.dataFolder
    )
    call.inBackground {
      [permits = call.callerPermits] () -> KafkaDescribeLogDirsResponse.Directory in
      let space: DiskSpace = DiskSpace(folder)
      return .init {
        ($0.logDir, $0.topics) = (folder, sizes(of: request.topics, core, permits))
        ($0.totalBytes, $0.usableBytes) = (
          Int64(clamping: space.total), Int64(clamping: space.free)
        )
      }
    } then: { directory in
      guard call.reserve(directory.topics.reduce(0) { $0 + $1.partitions.count * bytesOfPartition })
      else {
        return call.respond(.init { $0.errorCode = .kafkaStorageError })
      }
      call.respond(inBackground: { .init { $0.results = [directory] } })
    }
  }

  /// - Parameter asked: nil for all.
  private static func sizes(
    of asked: [KafkaTopic<Int32>]?, _ core: LogServiceCore, _ permits: KafkaOperation.Permits
  ) -> [Topic] {
    let topics: [KafkaTopic<Int32>] =
      asked
      ?? core.topics(where: { _ in true }).map {
        .init(name: $0.name, partitions: Array(0..<$0.partitions))
      }
    return topics.compactMap { topic in
      guard LogName.isValid(topic.name), permits("describe", topic.name) else { return nil }
      let partitions: [KafkaDescribeLogDirsResponse.Partition] = topic.partitions.compactMap {
        index in
        guard let log = core.log(topic: topic.name, partition: index) else { return nil }
        return .init { ($0.partitionIndex, $0.partitionSize) = (index, Int64(clamping: log.bytes)) }
      }
      return partitions.isEmpty ? nil : Topic(name: topic.name, partitions: partitions)
    }
  }
}
