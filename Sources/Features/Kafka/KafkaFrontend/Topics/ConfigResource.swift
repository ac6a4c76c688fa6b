/// The kinds of things that have settings in Kafka. The values are those of the protocol.
enum ConfigResource: Int8, CaseIterable {
  case topic = 2
  case broker = 4
  case logger = 8
  case clientMetrics = 16
  case group = 32
}
