import GroupOperations
import KafkaWire
import LogOperations
import LogState

/// A setting of a group, by its name in Kafka. Members of the classic protocol choose their own times.
enum GroupSetting: String, CaseIterable {
  case heartbeat = "consumer.heartbeat.interval.ms"
  case session = "consumer.session.timeout.ms"

  /// In milliseconds. That of the session is the range of `kafka.sessionTimeout`.
  private var range: ClosedRange<UInt32> { (self == .session ? 3_000 : 1_000)...3_600_000 }

  private var field: WritableKeyPath<KafkaGroupSettings, UInt32> {
    self == .session ? \.sessionMs : \.heartbeatMs
  }

  static func describe(_ stored: KafkaGroupSettings, defaultSessionMs: UInt32, withSynonyms: Bool)
    -> [KafkaDescribeConfigsResponse.Config]
  {
    let inForce: KafkaGroupSettings = stored.inForce(defaultSessionMs: defaultSessionMs)
    return allCases.map { setting in
      let isSet: Bool = stored[keyPath: setting.field] != 0
      let value = String((isSet ? stored : inForce)[keyPath: setting.field])
      let source: Int8 = isSet ? ConfigHandlers.source.group : ConfigHandlers.source.default
      return .init {
        ($0.name, $0.value, $0.isDefault, $0.configSource) = (
          setting.rawValue, value, !isSet, source
        )
        $0.configType = TopicSetting(setting.rawValue, .int(), "", broker: "").type
        guard withSynonyms else { return }
        $0.synonyms = [.init { ($0.name, $0.value, $0.source) = (setting.rawValue, value, source) }]
      }
    }
  }

  /// The edit for `KafkaGroupSettings.applying`.
  /// - Parameter replacesAll: whether settings without an edit return to their defaults.
  static func parse(_ edits: [TopicConfig.Edit], replacesAll: Bool) throws(TopicError)
    -> KafkaGroupSettings
  {
    let kept: UInt32 = KafkaGroupSettings.unchanged
    var parsed = KafkaGroupSettings(sessionMs: kept, heartbeatMs: kept)
    for edit in edits {
      guard let setting = allCases.first(where: { $0.rawValue.utf8.elementsEqual(edit.name.utf8) })
      else {
        let known: String = allCases.map(\.rawValue).joined(separator: " and ")
        throw TopicError(
          .invalidConfig, "a group has no setting \(TopicError.quoted(edit.name)), only \(known)")
      }
      guard parsed[keyPath: setting.field] == kept else {
        throw TopicError(.invalidRequest, "the request has \(setting.rawValue) twice")
      }
      parsed[keyPath: setting.field] = try setting.value(after: edit)
    }
    return replacesAll ? KafkaGroupSettings().applying(parsed) : parsed
  }

  private func value(after edit: TopicConfig.Edit) throws(TopicError) -> UInt32 {
    switch (TopicConfig.Operation(rawValue: edit.operation), edit.value) {
    case (.delete?, _): return 0
    case (.set?, let text?):
      if let number = UInt32(text), range.contains(number) { return number }
      throw TopicError(
        .invalidConfig,
        "\(rawValue) must be \(range.lowerBound) to \(range.upperBound), not \(TopicError.quoted(text))"
      )
    case (.set?, nil): throw TopicError(.invalidRequest, "\(rawValue) has no value")
    default: throw TopicError(.invalidConfig, "\(rawValue) can only be set or deleted")
    }
  }
}

extension TopicAdministrator {
  /// - Parameter name: escaped.
  func settings(ofGroup name: String) async throws(TopicError) -> KafkaGroupSettings {
    do { return try await core.kafkaGroups.known().groups[name]?.settings ?? .init() } catch {
      throw TopicError(error)
    }
  }

  func configure(group name: String, _ edit: KafkaGroupSettings, defaultSessionMs: UInt32)
    async throws(TopicError)
  {
    let new: KafkaGroupSettings = try await settings(ofGroup: name).applying(edit)
    let session: UInt32 = new.inForce(defaultSessionMs: defaultSessionMs).sessionMs
    guard new.heartbeatMs < session else {
      throw TopicError(
        .invalidConfig,
        "\(GroupSetting.heartbeat.rawValue) (\(new.heartbeatMs)) must be less than \(GroupSetting.session.rawValue) (\(session))"
      )
    }
    guard !isDryRun else { return }
    do { try await core.kafkaGroups.configure(name, edit, by: requester) } catch {
      throw TopicError(error)
    }
  }
}
