/// Identifies an idempotent producer's request: the producer's id, its current epoch, and the sequence number of the
/// request's first record, which counts from 0 in each epoch.
package struct ProducerStamp: Hashable, Sendable {
  package var id: UInt64
  package var epoch: UInt32
  package var sequence: UInt64

  package init(id: UInt64, epoch: UInt32, sequence: UInt64) {
    self.id = id
    self.epoch = epoch
    self.sequence = sequence
  }
}

/// Why a producer's request is rejected.
package enum ProducerRefusal: Error, Hashable, Sendable {
  case unknown
  case notYours
  case fenced(epoch: UInt32)
  case gap(expected: UInt64)
  case tooOld
  case transaction(TransactionalBatchRefusal)
}

/// Why a Kafka batch does not fit its producer's transaction. The numbers are sent to other servers, and must not change.
package enum TransactionalBatchRefusal: UInt64, Sendable, CustomStringConvertible {
  case unknownID = 1
  case notInTransaction, notTransactional, defaultLog, tooManyRanges

  package var description: String {
    switch self {
    case .unknownID: "the transactional id is unknown, or has another producer id"
    case .notInTransaction: "the partition was not added to an open transaction of this producer"
    case .notTransactional: "a producer with a transactional id may send only transactional batches"
    case .defaultLog: "the log \"default\" takes no transactional records"
    case .tooManyRanges:
      "an abort would make the deletion vectors outgrow limits.deletionVectorBytes: raise it, or truncate logs with many removed records"
    }
  }
}
