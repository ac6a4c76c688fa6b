package import ClusterProtocol
import CommitLog
import LogState
import Protobuf

/// A client's request to create, change or delete a named log.
package struct LogRequest: Sendable {
  package enum Action: Sendable {
    case create(LogSettings, ifNotExists: Bool)
    /// Settings that are 0 or empty stay as they are; see `LogSettings.merge`.
    case update(LogSettings)
    case close
    case truncate(before: UInt64)
    case delete
  }

  package let name: String
  package let action: Action
  let subject: String
  /// For a truncation: `LogChange.deletedEnd`, and the id of the log in which it was looked up.
  package var deletedEnd: (log: UInt64, position: UInt64)?

  package init(_ name: String, _ action: Action, by subject: String = "") {
    self.name = name
    self.action = action
    self.subject = subject
  }

  /// The settings that the request states; empty for an action without any.
  var settings: LogSettings {
    switch action {
    case .create(let settings, _), .update(let settings): settings
    case .close, .truncate, .delete: LogSettings()
    }
  }

  /// The change of the log that the request names. It is empty if there is nothing to do.
  func change(of logs: LogTable) throws(LogRefusal) -> LogChange {
    guard let log = logs[name] else {
      guard case .create(let settings, _) = action else { throw .notFound(name) }
      var initial = LogSettings()
      try initial.merge(settings)
      initial.contentType = settings.contentType
      initial.keepBatches = settings.keepBatches
      initial.compact = settings.compact
      return logs.creation(of: name, initial)
    }
    var change = LogChange(of: log.id)
    var settings = log.settings
    switch action {
    case .create(_, let ifNotExists): guard ifNotExists else { throw .exists(name) }
    case .update(let new): try settings.merge(new)
    case .close: settings.isClosed = true
    case .truncate(let offset):
      guard offset <= log.offsets.upperBound else {
        throw .beyondEnd(offset: offset, offsets: log.offsets)
      }
      if log.start(deletingBefore: offset) > log.offsets.lowerBound {
        change.start = NamedLogStart(roughly: offset)
        if let deletedEnd, deletedEnd.log == log.id { change.deletedEnd = deletedEnd.position }
      }
    case .delete: change.deletes = true
    }
    if settings != log.settings { change.settings = settings }
    return change
  }
}

/// Why a log was not changed, or records were not appended to it.
package enum LogRefusal: Error, Hashable, Sendable {
  case notFound(String)
  case exists(String)
  case tooMany
  /// This subject has created as many logs as it may.
  case subjectLimit(String, limit: Int)
  case readOnly(String)
  case closed(String)
  case beyondEnd(offset: UInt64, offsets: Range<UInt64>)
  case tooManyLabels
  case defaultNotCompacted
  case partitions(String, PartitionRefusal)
  /// A write with keys or an expected offset has neither named one of these partitions nor a partitioner.
  case partitionNeeded(String, among: UInt32)
  case stream(StreamRefusal)
  case queue(String, QueueRefusal)
  /// The log is for JSON, and the value of the record at this place in its request is none.
  case notJSON(String, place: Int)
}

extension LogSettings {
  package static let maxLabels = 16
  /// Maximum size of the names and values of a log's labels together.
  package static let maxLabelBytes = 1024
  /// Begins the labels that are settings of a Kafka topic. They have limits of their own. No other label has a colon.
  package static let topicPrefix: String = "kafka:"
  package static let maxTopicSettings: Int = 48
  package static let maxTopicSettingBytes: Int = 2_048

  /// The name of the setting that a label holds; nil for other labels.
  package static func topicSetting(_ label: String) -> String? {
    guard label.utf8.starts(with: topicPrefix.utf8) else { return nil }
    return String(decoding: label.utf8.dropFirst(topicPrefix.utf8.count), as: UTF8.self)
  }

  /// Takes the settings that are not 0 in `change`. An empty label is removed, and so is the expiry by `.max`.
  package mutating func merge(_ change: LogSettings) throws(LogRefusal) {
    if change.compacts, compact == 0 { adoptFormerDelays() }
    for setting in Self.plain.values { setting.apply(change, to: &self) }
    if change.expires != 0 { expires = change.expires == .max ? 0 : change.expires }
    if change.idleMs != 0 { idleMs = max(0, change.idleMs) }
    if change.partitions != 0 { partitions = change.partitions }
    if change.wasSet { wasSet = true }
    if let new = change.queue { queue?.apply(new) }
    for (name, value) in change.labels.pairs { labels[name] = value.isEmpty ? nil : value }
    func fit(settings: Bool, count: Int, bytes: Int) -> Bool {
      let sizes: [Int] = labels.pairs.filter { (Self.topicSetting($0.key) != nil) == settings }.map
      { $0.key.utf8.count + $0.value.utf8.count }
      return sizes.count <= count && sizes.reduce(0, +) <= bytes
    }
    guard fit(settings: false, count: Self.maxLabels, bytes: Self.maxLabelBytes),
      fit(settings: true, count: Self.maxTopicSettings, bytes: Self.maxTopicSettingBytes)
    else { throw .tooManyLabels }
  }

  /// A topic of version 1.1 has its delays only as labels. Compaction must not remove records earlier than they say.
  private mutating func adoptFormerDelays() {
    func delay(_ name: String, above usual: Int64) -> Int64 {
      let text: String = labels["kafka." + name] ?? ""
      let number: Int64 = Int64(String(text.filter { $0.isNumber })) ?? 0
      return number > usual ? min(number, 1 << 43) : 0  // 278 years still fit as nanoseconds.
    }
    let lag: Int64 = delay("min.compaction.lag.ms", above: Self.defaultCompactAfterMs)
    let tombstones: Int64 = delay("delete.retention.ms", above: Self.defaultTombstoneRetentionMs)
    if compactAfterMs == 0 { compactAfterMs = lag }
    if tombstoneRetentionMs == 0 { tombstoneRetentionMs = tombstones }
  }

  /// Why the log with these settings takes no records; nil if it does.
  func appendRefusal(_ name: @autoclosure () -> String) -> LogRefusal? {
    isClosed ? .closed(name()) : readOnly > 0 ? .readOnly(name()) : nil
  }
}
