import KafkaWire
import LogAPI
import Replication
import LogOperations
import LogState

/// Why a record batch gets no offset. Unless the code is `requestTimedOut`, this attempt has stored nothing.
struct BatchRefusal: Error {
  let code: KafkaErrorCode
  let message: String
  /// The limit that holds the client back, for operators.
  var limit: String?
  /// The records at fault, in the batch's order (KIP-467). Clients give the others an error that says so.
  var recordErrors: [KafkaProduceResponse.RecordError] = []

  /// Clients retry this code, and know that nothing was stored.
  static func later(_ reason: String) -> BatchRefusal { BatchRefusal(.notLeaderOrFollower, reason) }

  init(_ code: KafkaErrorCode, _ message: String) {
    self.code = code
    self.message = message
    if code == .messageTooLarge { limit = "the size of a record, or of a Kafka batch" }
  }

  init(_ error: KafkaWireError) { self.init(error.errorCode, error.description) }

  /// - Parameter badJobs: not empty.
  init(badJobs: [KafkaProduceResponse.RecordError]) {
    self.init(.invalidRecord, badJobs[0].batchIndexErrorMessage ?? "")
    // A part of the list would tell the client that the other records are valid.
    if badJobs.count <= ProduceLimits.recordErrors { recordErrors = badJobs }
  }

  init(_ failure: LogFailure) {
    switch failure {
    case .producer(.tooOld):
      // This is a late repeat, or new records of a client that has lost count. Clients take `duplicateSequenceNumber` for
      // success, which would lose the new records. After a sequence error they raise their epoch, and would store the repeat.
      self.init(
        .requestTimedOut, "it is unknown whether the batch is stored: later ones have followed"
      )
    case .producer(.unknown):
      // Clients give up on `unknownProducerId`. See `ResendWatch`.
      self = .later(
        "earlier batches of this producer are not known: send again from the oldest")
    case .producer(.fenced(let epoch)):
      let current: String = epoch > 0 ? ": it is now \(epoch)" : ""
      self.init(.invalidProducerEpoch, "the producer's epoch is not the current one\(current)")
    case .producer(.transaction(let why)):
      self.init(KafkaErrorCode(failure), why.description)
      if why == .tooManyRanges { limit = "limits.deletionVectorBytes" }
    case .producer(.gap(let expected)):
      self.init(.outOfOrderSequenceNumber, "the next sequence number is \(expected)")
    case .overloaded(let limit):
      self.init(
        .kafkaStorageError,
        "the limit of \(limit) idempotent producers, counted for each partition, is reached: "
          + "new ones wait until one has been idle for 15 minutes")
      self.limit = "\(limit) idempotent Kafka producers, counted for each partition"
    default: self.init(KafkaErrorCode(failure), OperationError(failure).report.message)
    }
  }

  var effect: SequenceErrorFilter.Outcome {
    switch code {
    case .outOfOrderSequenceNumber: .sequenceError
    case .notLeaderOrFollower, .requestTimedOut, .kafkaStorageError, .unknownTopicOrPartition,
      .corruptMessage:
      .retried
    default: .other
    }
  }
}
