import ClusterProtocol
import KafkaWire
import LogAPI
import LogGroup
import LogOperations
import Protobuf

/// A log's settings as those of a Kafka topic. The retention is the log's own; all others are kept in its labels.
///
/// The policy "compact" keeps all records. The log then has no limits, and the topic's are labels, too.
struct TopicConfig {
  /// One change of IncrementalAlterConfigs. The other requests only set values.
  struct Edit: Sendable {
    let name: String
    let value: String?
    var operation: Int8 = 0
  }

  private enum Operation: Int8 { case set, delete, append, subtract }

  /// A higher limit means none: 2^53 bytes, or 278 years.
  private static let highest: (bytes: Int64, milliseconds: Int64) = (1 << 53, 1 << 43)

  private let stored: LogSettings
  private let defaults: (bytes: Int64, milliseconds: Int64)
  /// The values that the topic sets, by name.
  private var own: [String: String] = [:]

  /// - Parameter log: nil for a new topic.
  init(of log: LogHandle?, _ core: LogServiceCore) {
    (stored, defaults) = (log?.settings ?? LogSettings(), core.defaultRetention)
    for setting in TopicSetting.all {
      own[setting.name] = stored.labels[setting.label].flatMap { try? setting.parse($0) }
    }
    if keepsAll {
      let bytes = stored.retentionBytes == 0 ? defaults.bytes : stored.retentionBytes
      let age = stored.retentionMs == 0 ? defaults.milliseconds : stored.retentionMs
      guard max(bytes, age, stored.retentionRecords) > 0 else { return }
      // A limit was set through another port.
      own[TopicSetting.policy.name] = "compact,delete"
    }
    own[TopicSetting.retentionBytes.name] =
      stored.retentionBytes == 0 ? nil : String(stored.retentionBytes)
    own[TopicSetting.retentionMs.name] = stored.retentionMs == 0 ? nil : String(stored.retentionMs)
  }

  var keepsAll: Bool { own[TopicSetting.policy.name] == "compact" }

  subscript(setting: TopicSetting) -> String { own[setting.name] ?? defaultValue(of: setting) }

  func defaultValue(of setting: TopicSetting) -> String {
    switch setting.name {
    case TopicSetting.retentionBytes.name: String(defaults.bytes)
    case TopicSetting.retentionMs.name: String(defaults.milliseconds)
    default: setting.defaultValue
    }
  }

  mutating func removeAll() { own = [:] }

  mutating func apply(_ edits: [Edit]) throws(TopicError) {
    var seen = Set<String>()
    for edit in edits {
      let setting = try TopicSetting(named: edit.name)
      guard seen.insert(setting.name).inserted else {
        throw TopicError(.invalidRequest, "the request has \(setting.name) twice")
      }
      own[setting.name] = try value(of: setting, after: edit)
    }
  }

  /// The change that gives the log these settings. It leaves out what stays, so as not to undo a concurrent change.
  func change() throws(TopicError) -> LogConfig {
    var config = LogConfig(
      retentionBytes: change(of: .retentionBytes, from: stored.retentionBytes, Self.highest.bytes),
      retentionMs: change(of: .retentionMs, from: stored.retentionMs, Self.highest.milliseconds))
    if keepsAll { config.retentionRecords = -1 }
    var labels = stored.labels
    for setting in TopicSetting.all {
      var value = own[setting.name]
      if case .limit = setting.kind {
        if !keepsAll { value = nil }
      } else if value == setting.defaultValue {
        value = nil
      }
      if value != labels[setting.label] { config.labels[setting.label] = value ?? "" }
      labels[setting.label] = value
    }
    guard labels.count <= LogSettings.maxLabels else {
      throw TopicError(
        .invalidConfig, "a topic can have \(LogSettings.maxLabels) settings and labels of its own")
    }
    return config
  }

  /// A limit as in `LogConfig`, where 0 means no change.
  private func change(of setting: TopicSetting, from old: Int64, _ highest: Int64) -> Int64 {
    if keepsAll { return -1 }
    guard old != 0 || own[setting.name] != nil, let new = Int64(self[setting]) else { return 0 }
    return new == 0 ? 1 : new == old ? 0 : new > highest ? -1 : new
  }

  private func value(of setting: TopicSetting, after edit: Edit) throws(TopicError) -> String? {
    guard let operation = Operation(rawValue: edit.operation) else {
      throw TopicError(.invalidRequest, "\(edit.operation) is no operation on a setting")
    }
    switch operation {
    case .set: return try setting.parse(edit.value)
    case .delete: return nil
    case .append, .subtract:
      guard case .someOf = setting.kind else {
        throw TopicError(.invalidConfig, "\(setting.name) is not a list")
      }
      let old = Set(self[setting].split(separator: ","))
      let given = try setting.parse(edit.value).split(separator: ",")
      let new = operation == .append ? old.union(given) : old.subtracting(given)
      return try setting.parse(new.joined(separator: ","))
    }
  }
}
