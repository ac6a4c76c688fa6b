import AccessControl
import ClusterProtocol
import ReplicaAccess
import KafkaWire
import LogAPI
import LogOperations
import NIOCore

/// This server's configuration and limits, by the names that Kafka's brokers have for them.
enum BrokerSettings {
  /// They are the defaults of topics, which the description of any log shows.
  static func authorize(_ call: AnyKafkaCall) -> Bool {
    call.rights.permits(.describe, nil, on: nil) || call.authorize(.getStatus, on: LogName.default)
  }

  static func all(for call: AnyKafkaCall) -> [KafkaDescribeConfigsResponse.Config] {
    let defaults: TopicConfig = TopicConfig(of: nil, call.loop.core)
    let settings: [TopicSetting] = own(call) + TopicSetting.all.filter { !$0.brokerName.isEmpty }
    return settings.map { setting in
      KafkaDescribeConfigsResponse.Config {
        ($0.name, $0.value, $0.configType) = (setting.brokerName, defaults[setting], setting.type)
        ($0.readOnly, $0.isDefault, $0.configSource) = (true, true, ConfigHandlers.source.default)
      }
    }
  }

  private static func own(_ call: AnyKafkaCall) -> [TopicSetting] {
    let (loop, port): (KafkaLoop, KafkaServer.Configuration) = (call.loop, call.loop.configuration)
    let number: UInt32 =
      loop.core.runner.status.members.first { $0.id == loop.ownID }?.brokerNumber ?? 0
    let minutes: Int64 = port.offsetRetention.nanoseconds / TimeAmount.minutes(1).nanoseconds
    let maxTimeoutMs: Int32 = Int32(clamping: port.maxTransactionTimeout.nanoseconds / 1_000_000)
    func listener(_ host: String, _ number: Int) -> String {
      "KAFKA://\(host.contains(":") ? "[\(host)]" : host):\(number == 0 ? call.localPort : number)"
    }
    let rows: [(String, TopicSetting.Kind, any CustomStringConvertible)] = [
      ("advertised.listeners", .text, listener(port.advertised.host, port.advertised.port)),
      ("auto.create.topics.enable", .boolean, port.createsTopics),
      ("broker.id", .int(), number),
      ("connections.max.idle.ms", .long(), PortLimits.idle.nanoseconds / 1_000_000),
      ("default.replication.factor", .int(), loop.brokerCount),
      ("delete.topic.enable", .boolean, true),
      ("group.consumer.session.timeout.ms", .int(), port.sessionMs),
      ("group.max.session.timeout.ms", .int(), MemberRequests.sessionMs.upperBound),
      ("group.min.session.timeout.ms", .int(), MemberRequests.sessionMs.lowerBound),
      ("inter.broker.protocol.version", .text, "3.9"),
      ("listeners", .text, listener(port.host, port.port)),
      ("node.id", .int(), number),
      ("num.partitions", .int(), loop.defaultPartitions),
      (
        "offsets.retention.minutes", .int(),
        port.offsetRetention == .zero ? .max : Int32(clamping: max(1, minutes))
      ),
      ("socket.request.max.bytes", .int(), PortLimits.requestBytes),
      ("transaction.max.timeout.ms", .int(), maxTimeoutMs),
    ]
    return rows.map { TopicSetting($0, $1, $2.description, broker: $0) }
  }
}
