import DistlogClient

extension ClusterView {
  /// The servers that lack old records, and have to catch up before they know whether these are deleted.
  package var undecided: [String] {
    let known = status.alarms.filter { $0.kind == .incomplete }.map(\.server)
    return status.replicas.filter { $0.mayBeIncomplete && !known.contains($0.id) }.map(\.id)
  }
}
