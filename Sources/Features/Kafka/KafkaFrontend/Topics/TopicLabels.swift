import ClusterProtocol
import Protobuf

/// The labels of a log that hold the settings of its Kafka topic.
///
/// A setting is in `kafka:NAME`. Version 1.1 has stored it in `kafka.NAME`, which counts as any other label. Those move
/// with the next change of the topic, except for the ones that would begin to act: they move when they are set again.
struct TopicLabels: Sendable {
  /// Stands for an empty value, which would remove its label.
  private static let blank: String = " "

  private let labels: StringMap

  init(_ labels: StringMap) { self.labels = labels }

  /// The value that acts. Nil if there is none, or another port has stored an invalid one.
  func active(_ setting: TopicSetting) -> String? { valid(labels[setting.label], setting) }

  /// The value that clients are shown.
  func text(of setting: TopicSetting) -> String? {
    active(setting) ?? valid(labels[setting.formerLabel], setting)
  }

  /// The changes of labels that store a value; nil removes it.
  /// - Parameter isEdited: whether the request names the setting.
  func changes(storing text: String?, as setting: TopicSetting, isEdited: Bool)
    -> [(label: String, value: String)]
  {
    let isNew: Bool = isEdited || !setting.actsOnRecords || active(setting) != nil
    let value: String? = text.map { $0.isEmpty ? Self.blank : $0 }
    let wanted: [(String, String?)] = [
      (setting.label, isNew ? value : nil), (setting.formerLabel, isNew ? nil : value),
    ]
    return wanted.filter { labels[$0] != $1 }.map { ($0, $1 ?? "") }
  }

  private func valid(_ text: String?, _ setting: TopicSetting) -> String? {
    text.flatMap { try? setting.checked($0 == Self.blank ? "" : $0) }
  }
}
