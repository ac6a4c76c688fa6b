package import ClusterProtocol
import Indexing
import LogAPI
import LogState
import ReplicaAccess

extension LogServiceCore {
  /// An index that is only behind has no alarm for so many seconds. Each import makes it so for a moment.
  private static let indexPatience: Int = 10

  /// Looks at this server's indexes once a second, until the task is cancelled.
  /// - Parameter raise: gets the alarm about them whenever that changes.
  package func watchIndexes(raise: ([ServerAlarm]) -> Void) async {
    var seconds: [UInt64: Int] = [:]
    var raised: String?
    while (try? await Task.sleep(for: .seconds(1))) != nil {
      let delays: [UInt64: IndexDelay] = indexes.delays
      seconds = Dictionary(uniqueKeysWithValues: delays.keys.map { ($0, (seconds[$0] ?? 0) + 1) })
      let lasting: [(key: UInt64, value: IndexDelay)] =
        delays.filter { $0.value != .behind || seconds[$0.key] ?? 0 > Self.indexPatience }
        .sorted { ($0.value == .behind ? 1 : 0, $0.key) < ($1.value == .behind ? 1 : 0, $1.key) }
      var text: String?
      if let (id, delay) = lasting.first, let name = runner.log(id: id)?.name {
        let others: String = lasting.count > 1 ? " (and \(lasting.count - 1) more)" : ""
        text = "the index of the log \"\(name)\"\(others) \(delay.text)"
      }
      if text != raised { raise(text.map { [ServerAlarm(.indexBehind, $0)] } ?? []) }
      raised = text
    }
  }
}

extension IndexDelay {
  fileprivate var text: String {
    switch self {
    case .behind:
      "is behind, so histories are slow and guarded writes can time out: writers are slowed down until it has caught up"
    case .lacksSpace: "lacks disk space, so it gets slow: free some, or enlarge the disk"
    case .failed: "cannot read its records or write its files: this server's log says why"
    }
  }
}
