import ClusterProtocol
import CommitLog
import ReplicaAccess
import KafkaWire
import LogAPI
import Replication
import LogOperations
import Protobuf

/// A log's settings as those of a Kafka topic. Retention and compaction are the log's own; `TopicLabels` keeps all others.
///
/// Without the policy "delete", the log has no limits, and the topic's are labels, too.
struct TopicConfig: Sendable {
  /// One change of IncrementalAlterConfigs. The other requests only set values.
  struct Edit: Sendable {
    let name: String
    let value: String?
    var operation: Int8 = 0
  }

  enum Operation: Int8 { case set, delete, append, subtract }

  /// A higher limit means none: 2^53 bytes, or 278 years.
  private static let highest: (bytes: Int64, milliseconds: Int64) = (1 << 53, 1 << 43)
  private static let uncompressed: String = "uncompressed"

  private let stored: LogSettings
  /// Those that depend on the server, by name.
  private let defaults: [String: String]
  private let isDefaultLog: Bool
  /// The values that the topic sets, as they were given, by name.
  private var own: [String: String] = [:]
  private var edited: Set<String> = []
  /// The value of `compression` before any edit; nil for a new topic.
  private var formerCompression: String?
  /// The policy before any edit, as it was set and as it is shown.
  private var formerPolicies: [Set<String>] = []

  /// - Parameter log: nil for a new topic.
  init(of log: LogHandle?, _ core: LogServiceCore) {
    let retention: (bytes: Int64, milliseconds: Int64) = core.defaultRetention
    stored = log?.settings ?? LogSettings()
    isDefaultLog = log?.id == 0
    // An old topic keeps the default of version 1.1, so that "producer" is a change.
    let hasNewDefault: Bool = log?.settings.keepBatches != 0
    defaults = [
      TopicSetting.compression.name: hasNewDefault ? "producer" : Self.uncompressed,
      TopicSetting.retentionBytes.name: String(retention.bytes),
      TopicSetting.retentionMs.name: String(retention.milliseconds),
      TopicSetting.maxBatchBytes.name: String(core.limits.recordBytes),
      TopicSetting.tombstoneRetention.name: String(LogSettings.defaultTombstoneRetentionMs),
      "min.insync.replicas": String(core.runner.members(nil).count { !$0.isLearner } / 2 + 1),
      "segment.bytes": String(min(core.about.segmentBytes, Int(Int32.max))),
    ]
    let labels: TopicLabels = TopicLabels(stored.labels)
    for setting in TopicSetting.all { own[setting.name] = labels.text(of: setting) }
    if log != nil { readCompression() }
    readCompaction()
    formerPolicies = [policy]
    // A log that inherits no limit must not begin to when its policy is stored as "compact,delete".
    let unset: Int64 = stored.inheritsRetention ? 0 : -1
    let ownBytes: Int64 = stored.retentionBytes == 0 ? unset : stored.retentionBytes
    let ownAge: Int64 = stored.retentionMs == 0 ? unset : stored.retentionMs
    if ignoresRetention {
      let bytes = ownBytes == 0 ? retention.bytes : ownBytes
      let age = ownAge == 0 ? retention.milliseconds : ownAge
      guard max(bytes, age, stored.retentionRecords) > 0 else { return }
      // A limit was set through another port.
      own[TopicSetting.policy.name] = policy.isEmpty ? "delete" : "compact,delete"
      formerPolicies.append(policy)
    }
    read(.retentionBytes, as: ownBytes)
    read(.retentionMs, as: ownAge)
  }

  private var policy: Set<String> { Set(TopicSetting.words(self[.policy])) }
  private var ignoresRetention: Bool { !policy.contains("delete") }

  subscript(setting: TopicSetting) -> String { own[setting.name] ?? defaultValue(of: setting) }

  func isSet(_ setting: TopicSetting) -> Bool { own[setting.name] != nil }

  func defaultValue(of setting: TopicSetting) -> String {
    defaults[setting.name] ?? setting.defaultValue
  }

  mutating func removeAll() { own = [:] }

  mutating func apply(_ edits: [Edit]) throws(TopicError) {
    for edit in edits {
      let setting = try TopicSetting(named: edit.name)
      guard edited.insert(setting.name).inserted else {
        throw TopicError(.invalidRequest, "the request has \(setting.name) twice")
      }
      own[setting.name] = try value(of: setting, after: edit)
    }
  }

  /// The change that gives the log these settings. It leaves out what stays, so as not to undo a concurrent change.
  func change() throws(TopicError) -> LogConfig {
    var config = LogConfig(
      retentionBytes: change(of: .retentionBytes, from: stored.retentionBytes),
      retentionMs: change(of: .retentionMs, from: stored.retentionMs))
    if ignoresRetention { config.retentionRecords = -1 }
    config.keepBatches = keepBatches
    try addCompaction(to: &config)
    let labels: TopicLabels = TopicLabels(stored.labels)
    for setting in TopicSetting.all {
      for (label, value) in labels.changes(
        storing: text(toStore: setting), as: setting, isEdited: edited.contains(setting.name))
      {
        config.labels[label] = value
      }
    }
    var (result, change): (LogSettings, LogSettings) = (stored, LogSettings())
    change.labels = config.labels
    do { try result.merge(change) } catch {
      throw TopicError(.invalidConfig, OperationError(.log(error)).message)
    }
    return config
  }

  // MARK: Batches

  private var compression: String { TopicSetting.words(self[.compression]).first ?? "" }

  /// A choice through another port overrides the label. Without any choice, a value that version 1.1 has stored is still
  /// shown: tools would otherwise set it again, and consumers would suddenly need a codec.
  private mutating func readCompression() {
    if stored.keepBatches != 0, stored.keepsBatches == (compression == Self.uncompressed) {
      own[TopicSetting.compression.name] = stored.keepsBatches ? nil : Self.uncompressed
    }
    formerCompression = compression
  }

  /// Only a changed `compression.type` acts.
  private var keepBatches: Toggle {
    guard compression != formerCompression else { return .unspecified }
    if compression == Self.uncompressed { return .off }
    return isDefaultLog ? .unspecified : .on
  }

  // MARK: Compaction

  /// Kafka never compacts the open segment, and applications rely on that delay.
  private var lagMs: Int64 {
    max(
      duration(.minLag),
      min(LogSettings.defaultCompactAfterMs, duration(.segmentMs), duration(.maxLag)))
  }

  private func duration(_ setting: TopicSetting) -> Int64 {
    min(TopicSetting.number(self[setting]) ?? 0, Self.highest.milliseconds)
  }

  /// As in `LogConfig`. 0 and 1 count as equal, because `maxLag` is at least 1 in Kafka.
  private static func change(from old: Int64, to new: Int64) -> Int64 {
    if max(1, min(old, highest.milliseconds)) == max(1, new) { return 0 }
    return new == 0 ? -1 : new
  }

  private var lagChange: Int64 { Self.change(from: stored.effectiveCompactAfterMs, to: lagMs) }

  private var tombstoneChange: Int64 {
    Self.change(from: stored.effectiveTombstoneRetentionMs, to: duration(.tombstoneRetention))
  }

  /// Choices through another port override the labels. A topic of version 1.1 still shows "compact" while it keeps all records:
  /// tools would otherwise set that again, which would be a change.
  private mutating func readCompaction() {
    if stored.compact != 0, stored.compacts != policy.contains("compact") {
      own[TopicSetting.policy.name] = stored.compacts ? "compact" : nil
    }
    if stored.compacts || stored.compactAfterMs != 0, lagChange != 0 {
      let lag: Int64 = stored.effectiveCompactAfterMs
      own[TopicSetting.minLag.name] = String(lag)
      own[TopicSetting.maxLag.name] =
        lag < LogSettings.defaultCompactAfterMs ? String(max(1, lag)) : nil
    }
    if stored.compacts || stored.tombstoneRetentionMs != 0, tombstoneChange != 0 {
      own[TopicSetting.tombstoneRetention.name] = String(stored.effectiveTombstoneRetentionMs)
    }
  }

  /// Only a changed policy acts.
  private var compact: Toggle {
    guard !formerPolicies.contains(policy),
      policy.contains("compact") != stored.compacts
    else { return .unspecified }
    return stored.compacts ? .off : .on
  }

  private func addCompaction(to config: inout LogConfig) throws(TopicError) {
    guard !isDefaultLog || compact != .on else {
      throw TopicError(.invalidConfig, "the log \"\(LogName.default)\" cannot be compacted")
    }
    guard !isDefaultLog else { return }
    (config.compact, config.compactAfterMs, config.tombstoneRetentionMs) = (
      compact, lagChange, tombstoneChange
    )
  }

  // MARK: Retention

  /// Takes a limit of the log, unless a label has the text that has set it.
  private mutating func read(_ setting: TopicSetting, as limit: Int64) {
    guard !isSet(setting) || self.limit(setting) != limit else { return }
    own[setting.name] =
      limit == 0 || String(limit) == defaultValue(of: setting) ? nil : String(limit)
  }

  /// As in `LogConfig`; nil for other settings than the retention.
  private func limit(_ setting: TopicSetting) -> Int64? {
    let isSize: Bool = setting.name == TopicSetting.retentionBytes.name
    guard isSize || setting.name == TopicSetting.retentionMs.name,
      let number = TopicSetting.number(self[setting])
    else { return nil }
    return (0...(isSize ? Self.highest.bytes : Self.highest.milliseconds)).contains(number)
      ? max(1, number) : -1
  }

  /// 0 means no change.
  private func change(of setting: TopicSetting, from old: Int64) -> Int64 {
    if ignoresRetention { return -1 }
    guard old != 0 || isSet(setting), let new = limit(setting), new != old,
      old == 0 || self[setting] != String(old)
    else { return 0 }
    return new
  }

  // MARK: Values

  /// Nil if the value needs no label.
  private func text(toStore setting: TopicSetting) -> String? {
    guard let text = own[setting.name] else { return nil }
    let isDefault: Bool = text == defaultValue(of: setting)
    guard let limit = limit(setting) else { return text }
    let followsFromLimit: Bool = !isDefault && text == String(limit)
    return ignoresRetention || !followsFromLimit ? text : nil
  }

  private func value(of setting: TopicSetting, after edit: Edit) throws(TopicError) -> String? {
    guard let operation = Operation(rawValue: edit.operation) else {
      throw TopicError(.invalidRequest, "\(edit.operation) is no operation on a setting")
    }
    switch operation {
    case .set: return try setting.checked(edit.value)
    case .delete: return nil
    case .append, .subtract:
      guard setting.isList else {
        throw TopicError(.invalidConfig, "\(setting.name) is not a list")
      }
      let (old, given): ([String], [String]) = (
        TopicSetting.words(self[setting]), TopicSetting.words(try setting.checked(edit.value))
      )
      let new: [String] =
        operation == .append
        ? old + given.filter { !old.contains($0) } : old.filter { !given.contains($0) }
      return try setting.checked(new.joined(separator: ","))
    }
  }
}
