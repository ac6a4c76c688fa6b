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
}
