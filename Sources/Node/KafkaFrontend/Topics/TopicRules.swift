import ClusterProtocol
import LogOperations
import Protobuf

/// The settings of a topic that act on the records of the Kafka port. Those from before feature level 7 do not.
struct TopicRules: Sendable {
  /// The most that a batch may have as the client sends it; nil if the topic sets none.
  private(set) var batchBytes: Int?
  /// Whether records get the time of their append.
  private(set) var hasAppendTimes: Bool = false
  /// How far a record's timestamp may be from the server's clock, in milliseconds.
  private(set) var maxAge: Int64 = .max
  private(set) var maxLead: Int64 = .max

  init(of log: LogHandle?) {
    guard let labels = log?.settings.labels, labels.count > 0 else { return }
    func number(_ setting: TopicSetting) -> Int64? {
      labels[setting.label].flatMap(TopicSetting.number).flatMap { $0 >= 0 ? $0 : nil }
    }
    func bound(_ setting: TopicSetting) -> Int64 {
      number(setting).flatMap { $0 < .max ? $0 : nil } ?? number(.maxTimeDifference) ?? .max
    }
    batchBytes = number(.maxBatchBytes).map { Int($0) }
    hasAppendTimes =
      labels[TopicSetting.timestampType.label].map(TopicSetting.words) == ["LogAppendTime"]
    (maxAge, maxLead) = (bound(.maxAge), bound(.maxLead))
  }
}
