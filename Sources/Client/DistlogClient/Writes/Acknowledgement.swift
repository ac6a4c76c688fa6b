internal import LogAPI

/// The server's confirmation that a batch is in the log.
public struct Acknowledgement: Sendable, Equatable {
  /// The offsets of the batch's records, without gaps. For a duplicate by ids, the range around `recordOffsets`.
  public let offsets: ClosedRange<UInt64>
  /// Timestamp of the batch's first record, in nanoseconds since 1970; 0 for a duplicate.
  public let timestamp: UInt64
  /// The Raft term of the leader that acknowledged the batch.
  public let term: UInt64
  /// Whether a majority of the voters had the batch on disk when the server sent the acknowledgement.
  public let isQuorumSynced: Bool

  /// Whether the batch was already in the log from an earlier attempt, and was not written again.
  public let isDuplicate: Bool

  /// The offset of each record. Those of a duplicate by ids may lie anywhere.
  public var recordOffsets: [UInt64] { existingOffsets ?? Array(offsets) }
  /// Whether the batch is a duplicate by its ids. It has then used no sequence number.
  package var idsExist: Bool { existingOffsets != nil }
  private let existingOffsets: [UInt64]?

  /// For each record of a batch with a partitioner; otherwise empty. `offsets` then has only that of the first record.
  package let places: [PartitionOffset]

  /// Throws if the response is invalid. The records may then be in the log.
  ///
  /// - Parameter last: the last offset acknowledged before on this stream. The new offsets must be higher.
  init(
    _ response: ProduceResponse, to batch: ProduceBatch, after last: UInt64? = nil
  ) throws(DistlogError) {
    let existing: [UInt64]? = response.idsExist ? response.recordOffsets : nil
    let first: UInt64 = existing?.min() ?? response.offset
    let end: UInt64 = batch.isKeyed ? first : existing?.max() ?? response.lastOffset
    let count: Int = batch.count
    if batch.isKeyed, response.duplicate, response.recordOffsets.isEmpty {
      places = Array(repeating: .unknown, count: count)
    } else {
      places = zip(response.recordPartitions, response.recordOffsets).map {
        PartitionOffset(partition: $0, offset: $1)
      }
    }
    guard response.failure == nil, count > 0, end >= first,
      places.count == (batch.isKeyed ? count : 0),
      existing.map({ $0.count == count })
        ?? (batch.isKeyed || end - first == UInt64(count) - 1),
      places.first == .unknown || (last.map({ first > $0 }) ?? true)
    else {
      let before = last.map { " after offset \($0)" } ?? ""
      var error = DistlogError.unexpectedResponse(
        "an acknowledgement of offsets \(first) to \(end) for \(count) records\(before)")
      error.setOutcome(isUnknown: true)
      throw error
    }
    offsets = first...end
    existingOffsets = existing
    timestamp = response.timestampUnixNano
    term = response.term
    isDuplicate = response.duplicate
    isQuorumSynced = response.durability == .quorumSynced
  }
}
