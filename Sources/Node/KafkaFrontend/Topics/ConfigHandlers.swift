import KafkaWire
import LogAPI
import LogOperations

/// The requests that read and change settings. Those of brokers can only be read.
enum ConfigHandlers {
  private typealias Entry = KafkaDescribeConfigsResponse.Config

  private static let resourceType: (topic: Int8, broker: Int8) = (2, 4)
  private static let source: (topic: Int8, default: Int8) = (1, 5)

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
    let bytes = TopicSetting.all.count * (request.includeSynonyms ? 384 : 192)
    guard var batch = TopicBatch<_, [Entry]>(call, count: request.resources.count, itemBytes: bytes)
    else { return }
    let broker = brokerEntries(call.loop)
    for resource in request.resources {
      let name = resource.resourceName
      switch resource.resourceType {
      case resourceType.topic:
        batch.add(name, needs: .describeLog) { topics throws(TopicError) in
          let config = TopicConfig(of: try topics.log(name), topics.core)
          return TopicSetting.all.map {
            entry($0, of: config, withSynonyms: request.includeSynonyms)
          }
        }
      case resourceType.broker:
        // They are the defaults of topics, which the description of any log shows.
        guard call.permits(.describeLog, on: nil) || call.authorize(.getStatus, on: LogName.default)
        else {
          batch.refuse(
            TopicError(
              .clusterAuthorizationFailed, "this needs the action describe or cluster.read"))
          continue
        }
        // An empty name asks for the defaults that were set through Kafka's protocol.
        batch.add(known: name.isEmpty ? [] : broker)
      default: batch.refuse(TopicError(.invalidRequest, "only topics and brokers have settings"))
      }
    }
    batch.run(isDryRun: true) { outcomes in
      KafkaDescribeConfigsResponse(
        results: zip(request.resources, outcomes).map { resource, outcome in
          var entries = (try? outcome.get()) ?? []
          if let keys = resource.configurationKeys, !keys.isEmpty {
            entries.removeAll { entry in !keys.contains { $0.utf8.elementsEqual(entry.name.utf8) } }
          }
          return .init(
            errorCode: outcome.code, errorMessage: outcome.message,
            resourceType: resource.resourceType,
            resourceName: resource.resourceName, configs: entries)
        })
    }
  }

  private static func entry(_ setting: TopicSetting, of config: TopicConfig, withSynonyms: Bool)
    -> Entry
  {
    let (value, fallback) = (config[setting], config.defaultValue(of: setting))
    var entry = Entry(
      name: setting.name, value: value, isDefault: value == fallback,
      configSource: value == fallback ? source.default : source.topic, configType: setting.type)
    guard withSynonyms else { return entry }
    if !entry.isDefault {
      entry.synonyms = [.init(name: setting.name, value: value, source: source.topic)]
    }
    entry.synonyms.append(.init(name: setting.brokerName, value: fallback, source: source.default))
    return entry
  }

  private static func brokerEntries(_ loop: KafkaLoop) -> [Entry] {
    let defaults = TopicConfig(of: nil, loop.core)
    let own: [(String, TopicSetting.Kind, String)] = [
      ("default.replication.factor", .int, String(loop.brokerCount)),
      ("delete.topic.enable", .boolean, "true"),
      ("num.partitions", .int, String(loop.defaultPartitions)),
    ]
    return (own.map { TopicSetting($0, $1, $2, broker: $0) } + TopicSetting.all).map {
      Entry(
        name: $0.brokerName, value: defaults[$0], readOnly: true, isDefault: true,
        configSource: source.default,
        configType: $0.type)
    }
  }

  // MARK: Changing

  private static func replace(
    _ request: KafkaAlterConfigsRequest, _ call: KafkaCall<KafkaAlterConfigsResponse>
  ) {
    guard var batch = TopicBatch<_, Void>(call, count: request.resources.count) else { return }
    for resource in request.resources {
      let edits = resource.configs.filter { $0.value != nil }.map {
        TopicConfig.Edit(name: $0.name, value: $0.value)
      }
      add(edits, of: (resource.resourceType, resource.resourceName), replacesAll: true, to: &batch)
    }
    batch.run(isDryRun: request.validateOnly) { outcomes in
      KafkaAlterConfigsResponse(
        responses: zip(request.resources, outcomes).map {
          .init(
            errorCode: $1.code, errorMessage: $1.message, resourceType: $0.resourceType,
            resourceName: $0.resourceName)
        })
    }
  }

  private static func edit(
    _ request: KafkaIncrementalAlterConfigsRequest,
    _ call: KafkaCall<KafkaIncrementalAlterConfigsResponse>
  ) {
    guard var batch = TopicBatch<_, Void>(call, count: request.resources.count) else { return }
    for resource in request.resources {
      let edits = resource.configs.map {
        TopicConfig.Edit(name: $0.name, value: $0.value, operation: $0.configOperation)
      }
      add(edits, of: (resource.resourceType, resource.resourceName), replacesAll: false, to: &batch)
    }
    batch.run(isDryRun: request.validateOnly) { outcomes in
      KafkaIncrementalAlterConfigsResponse(
        responses: zip(request.resources, outcomes).map {
          .init(
            errorCode: $1.code, errorMessage: $1.message, resourceType: $0.resourceType,
            resourceName: $0.resourceName)
        })
    }
  }

  private static func add<Response>(
    _ edits: [TopicConfig.Edit], of resource: (type: Int8, name: String), replacesAll: Bool,
    to batch: inout TopicBatch<Response, Void>
  ) {
    guard resource.type == resourceType.topic else {
      return batch.refuse(
        TopicError(
          .invalidRequest, "only topics can be configured here: servers have a configuration file"))
    }
    batch.add(resource.name, needs: .updateLog) { topics throws(TopicError) in
      try await topics.configure(resource.name, edits, replacesAll: replacesAll)
    }
  }
}
