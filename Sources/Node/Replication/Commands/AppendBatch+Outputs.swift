/// For a coordinator that appends records together with its changes.
extension AppendBatch {
  /// The most that they add to an entry. `cost` leaves out a record's longest varints, and a part's rare links.
  package var maxEntryBytes: Int {
    requests.reduce(cost) { $0 + 16 * $1.count } + 1_024 * (parts + 1)
  }

  /// Valid while the batch lives.
  package var atomicRequests: [AtomicRequest] { atomicRequests(in: requests.indices) }

  func atomicRequests(in range: Range<Int>) -> [AtomicRequest] {
    requests[range].map { request in
      AtomicRequest(
        log: log(of: request), condition: request.condition.map { conditions[$0] },
        records: BatchRecords(at: memory + request.start, count: request.count),
        needsOnePartition: request.needsOnePartition)
    }
  }
}
