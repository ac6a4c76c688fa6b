package import ClusterProtocol

extension StreamState {
  /// A log remembers so many producers. Another one replaces the one that has been idle for longest.
  package static let maxProducers = 256
  private static let maxProducersOfAllLogs = 100_000

  /// How many producers a log may have. When all logs together have too many, it is an equal share, so that the producers of
  /// a few logs cannot take the room of all others.
  static func room(ifAllLogsHave producers: Int, logs: Int) -> Int {
    producers < maxProducersOfAllLogs
      ? maxProducers : min(maxProducers, max(2, maxProducersOfAllLogs / logs))
  }

  /// Records a producer's request.
  mutating func note(_ request: StreamProducer, room: Int) {
    if let place = producers.lastIndex(where: { $0.id == request.id }) {
      producers.remove(at: place)
    } else if producers.count >= room {
      producers.removeFirst()
    }
    producers.append(request)
  }
}
