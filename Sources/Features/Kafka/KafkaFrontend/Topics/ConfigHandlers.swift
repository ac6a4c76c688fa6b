import KafkaWire
import LogAPI
import LogOperations
import LogState

/// The requests that read and change settings. Those of brokers can only be read.
enum ConfigHandlers {
  private typealias Entry = KafkaDescribeConfigsResponse.Config

  static let source: (topic: Int8, default: Int8, group: Int8) = (1, 5, 8)

  static func add(to routes: inout KafkaRoutes) {
    routes.add(describe)
    routes.add(replace)
    routes.add(edit)
  }

  // MARK: Reading

  private static func describe(
    _ request: KafkaDescribeConfigsRequest, _ call: KafkaCall<KafkaDescribeConfigsResponse>
  ) {
    // Each setting is in memory both as an entry and encoded.
    let broker: [Entry] = BrokerSettings.all(for: call)
    let bytes = broker.count * (request.includeSynonyms ? 384 : 192)
    guard var batch = TopicBatch<_, [Entry]>(call, count: request.resources.count, itemBytes: bytes)
    else { return }
    for resource in request.resources {
      let name = resource.resourceName
      switch ConfigResource(rawValue: resource.resourceType) {
      case .topic?:
        batch.add(name, needs: .describeLog) { topics throws(TopicError) in
          let config = TopicConfig(of: try topics.log(name), topics.core)
          return TopicSetting.all.map {
            entry($0, of: config, withSynonyms: request.includeSynonyms)
          }
        }
      case .broker?:
        guard BrokerSettings.authorize(call) else {
          batch.refuse(
            TopicError(
              .clusterAuthorizationFailed, "this needs the action describe or cluster.read"))
          continue
        }
        // An empty name asks for the defaults that were set through Kafka's protocol.
        batch.add(known: name.isEmpty ? [] : broker)
      case .logger?, .clientMetrics?: batch.add(known: [])
      case .group?:
        let session: UInt32 = call.loop.configuration.sessionMs
        batch.add(group: name, isChange: false) { administrator, group throws(TopicError) in
          GroupSetting.describe(
            try await administrator.settings(ofGroup: group), defaultSessionMs: session,
            withSynonyms: request.includeSynonyms)
        }
      case nil:
        batch.refuse(TopicError(.invalidRequest, "only topics, brokers and groups have settings"))
      }
    }
    batch.run(isDryRun: true) { outcomes in
      let results: [KafkaDescribeConfigsResponse.Resource] = zip(request.resources, outcomes).map {
        resource, outcome in
        var entries = (try? outcome.get()) ?? []
        if let keys = resource.configurationKeys, !keys.isEmpty {
          entries.removeAll { entry in !keys.contains { $0.utf8.elementsEqual(entry.name.utf8) } }
        }
        return .init {
          ($0.errorCode, $0.errorMessage, $0.configs) = (outcome.code, outcome.message, entries)
          ($0.resourceType, $0.resourceName) = (resource.resourceType, resource.resourceName)
        }
      }
      return KafkaDescribeConfigsResponse { $0.results = results }
    }
  }

  private static func entry(_ setting: TopicSetting, of config: TopicConfig, withSynonyms: Bool)
    -> Entry
  {
    let isSet: Bool = config.isSet(setting)
    var entry: Entry = Entry {
      ($0.name, $0.value, $0.configType) = (setting.name, config[setting], setting.type)
      ($0.isDefault, $0.configSource) = (!isSet, isSet ? source.topic : source.default)
    }
    if withSynonyms, isSet {
      entry.synonyms = [
        .init { ($0.name, $0.value, $0.source) = (setting.name, config[setting], source.topic) }
      ]
    }
    if withSynonyms, !setting.brokerName.isEmpty {
      let value: String = config.defaultValue(of: setting)
      entry.synonyms.append(
        .init { ($0.name, $0.value, $0.source) = (setting.brokerName, value, source.default) })
    }
    return entry
  }

  // MARK: Changing

  /// The changes of one resource.
  private typealias Change = (type: Int8, name: String, edits: [TopicConfig.Edit])

  private static func replace(
    _ request: KafkaAlterConfigsRequest, _ call: KafkaCall<KafkaAlterConfigsResponse>
  ) {
    let changes: [Change] = request.resources.map { resource in
      let given: [KafkaSetting] = resource.configs.filter { $0.value != nil }
      return (
        resource.resourceType, resource.resourceName,
        given.map { .init(name: $0.name, value: $0.value) }
      )
    }
    run(changes, replacesAll: true, isDryRun: request.validateOnly, call)
  }

  private static func edit(
    _ request: KafkaIncrementalAlterConfigsRequest, _ call: KafkaCall<KafkaAlterConfigsResponse>
  ) {
    let changes: [Change] = request.resources.map { resource in
      let edits: [TopicConfig.Edit] = resource.configs.map {
        TopicConfig.Edit(name: $0.name, value: $0.value, operation: $0.configOperation)
      }
      return (resource.resourceType, resource.resourceName, edits)
    }
    run(changes, replacesAll: false, isDryRun: request.validateOnly, call)
  }

  private static func run(
    _ changes: [Change], replacesAll: Bool, isDryRun: Bool,
    _ call: KafkaCall<KafkaAlterConfigsResponse>
  ) {
    guard var batch = TopicBatch<_, Void>(call, count: changes.count) else { return }
    for change in changes {
      switch ConfigResource(rawValue: change.type) {
      case .topic?:
        batch.add(change.name, needs: .updateLog) { topics throws(TopicError) in
          try await topics.configure(change.name, change.edits, replacesAll: replacesAll)
        }
      case .group?:
        let session: UInt32 = call.loop.configuration.sessionMs
        batch.add(group: change.name, isChange: true) { administrator, group throws(TopicError) in
          try await administrator.configure(
            group: group, GroupSetting.parse(change.edits, replacesAll: replacesAll),
            defaultSessionMs: session)
        }
      default:
        batch.refuse(
          TopicError(
            .invalidRequest,
            "only topics and groups can be configured here: servers have a configuration file"))
      }
    }
    batch.run(isDryRun: isDryRun) { outcomes in
      let results: [KafkaAlterConfigsResponse.Resource] = zip(changes, outcomes).map {
        change, outcome in
        .init {
          ($0.errorCode, $0.errorMessage) = (outcome.code, outcome.message)
          ($0.resourceType, $0.resourceName) = (change.type, change.name)
        }
      }
      return KafkaAlterConfigsResponse { $0.responses = results }
    }
  }
}
