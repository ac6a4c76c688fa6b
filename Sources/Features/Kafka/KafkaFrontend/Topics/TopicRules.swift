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
  private(set) var maxAhead: Int64 = .max

  init(of log: LogHandle?) {
    guard let stored = log?.settings.labels, stored.count > 0 else { return }
    let labels: TopicLabels = TopicLabels(stored)
    func number(_ setting: TopicSetting) -> Int64? {
      labels.active(setting).flatMap(TopicSetting.number)
    }
    func bound(_ setting: TopicSetting) -> Int64 {
      number(setting).flatMap { $0 < .max ? $0 : nil } ?? number(.maxTimeDifference) ?? .max
    }
    batchBytes = number(.maxBatchBytes).map { Int($0) }
    hasAppendTimes =
      labels.active(.timestampType).map(TopicSetting.words) == ["LogAppendTime"]
    (maxAge, maxAhead) = (bound(.maxAge), bound(.maxAhead))
  }
}
