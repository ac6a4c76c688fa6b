/// The partitions of a request's records, chosen by their keys. Has one owner at a time, as its `AppendBatch`.
///
/// The server that receives the request hashes the keys. The leader divides, because only it knows how many partitions the
/// topic has at the log's end.
package final class KeyRoute {
  /// For each record, the hash of its key plus 1; 0 if any partition will do.
  let hashes: [UInt64]
  /// The number of partitions: an estimate, until the request is appended.
  package internal(set) var count: UInt32
  /// About how many parts the request takes.
  let parts: Int
  /// One of each for each record, once the request is appended.
  package internal(set) var partitions: [UInt32] = []
  package internal(set) var offsets: [UInt64] = []

  static let maxPartitions: Int = 1_000

  package init(hashes: [UInt64], among count: UInt32) {
    self.hashes = hashes
    self.count = count
    parts = min(hashes.count, Int(count))
  }

  /// For a duplicate whose entry has been packed or removed.
  func forgetPlaces() { (count, partitions, offsets) = (max(1, count), [], []) }

  /// Chooses the partitions for the entry `index`. Returns the numbers of the records of each that has any, in order.
  func divide(among count: UInt32, in index: UInt64) -> [(partition: UInt32, records: [Int])] {
    // Mixed, so that a producer that gets every n-th entry still reaches all partitions.
    let keyless: UInt64 = (index &* 0x9E37_79B9_7F4A_7C15) >> 32
    self.count = count
    partitions = hashes.map { UInt32(($0 == 0 ? keyless : $0 - 1) % UInt64(count)) }
    offsets = Array(repeating: 0, count: hashes.count)
    return Dictionary(grouping: hashes.indices) { partitions[$0] }
      .sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
  }
}
