import KafkaWire
import LogAPI
import Replication
import LogOperations
import LogState

/// Maps failures to Kafka's codes. A change that may have been stored always gets `requestTimedOut`, because clients take
/// the other codes to mean "not stored".
extension KafkaErrorCode {
  /// What a request is addressed to. Clients retry different codes for each.
  enum Addressee {
    case partition, group, controller

    /// Makes the client look for the leader, and try again.
    fileprivate var elsewhere: KafkaErrorCode {
      switch self {
      case .partition: .notLeaderOrFollower
      case .group: .notCoordinator
      case .controller: .notController
      }
    }

    fileprivate var busy: KafkaErrorCode {
      self == .group ? .coordinatorLoadInProgress : elsewhere
    }

    fileprivate var storage: KafkaErrorCode {
      self == .group ? .coordinatorNotAvailable : .kafkaStorageError
    }
  }

  init(_ failure: LogFailure, of addressee: Addressee = .partition) {
    self =
      switch failure {
      case .outcomeUnknown, .leadershipLost: .requestTimedOut
      case .diskFull, .majorityLacksSpace, .outOfFiles, .fenced: addressee.storage
      case .draining, .notLeader, .noLeader: addressee.elsewhere
      case .overloaded, .producerTooFast, .caller(.tooMany), .caller(.cancelled): addressee.busy
      case .caller(.denied(_, let action, _)): Self(denied: action)
      case .producer(.unknown), .producer(.notYours): .unknownProducerId
      case .producer(.fenced): .invalidProducerEpoch
      case .producer(.gap), .producer(.tooOld): .outOfOrderSequenceNumber
      case .producer(.transaction(.unknownID)): .invalidProducerIdMapping
      case .producer(.transaction(.notInTransaction)), .producer(.transaction(.notTransactional)):
        .invalidTxnState
      case .producer(.transaction(.defaultLog)): .invalidTopicException
      case .producer(.transaction(.tooManyRanges)): addressee.storage
      case .offsetMismatch, .guarded, .unsearched, .log(.partitionNeeded): .invalidRequest
      case .log(.notFound): .unknownTopicOrPartition
      case .log(.exists): .topicAlreadyExists
      case .log(.beyondEnd): .offsetOutOfRange
      case .log(.tooManyLabels), .log(.defaultNotCompacted): .invalidConfig
      case .log(.partitions): .invalidPartitions
      // Clients retry this code. After `policyViolation`, kafka-python fails all later sends.
      case .log(.queue(_, .full)), .log(.queue(_, .clusterFull)): addressee.storage
      case .log(.queue(_, .badJob)), .log(.notJSON): .invalidRecord
      case .log(.queue(_, .unconverted)): addressee.busy
      case .log(.tooMany), .log(.subjectLimit), .log(.readOnly), .log(.closed), .log(.stream),
        .log(.queue):
        .policyViolation
      }
  }

  init(_ error: OperationError, of addressee: Addressee = .partition) {
    self =
      switch error {
      case .write(let failure, _): Self(failure, of: addressee)
      case .invalid, .undecodable: .invalidRequest
      case .recordTooLarge: .messageTooLarge
      case .checksumMismatch: .corruptMessage
      case .noSuchLog, .logDeleted: .unknownTopicOrPartition
      case .offsetOutOfRange, .offsetTruncated, .positionTruncated, .positionMismatch,
        .cursor(.beyondEnd, _):
        .offsetOutOfRange
      case .permanentLog, .cursor: .policyViolation
      case .storage: addressee.storage
      case .featureLevel: .unsupportedVersion
      case .aclDenied(_, let action, _): Self(denied: action)
      case .notMember, .noLeaderToAsk, .notReady, .stopping: addressee.elsewhere
      case .deadlineExceeded: .requestTimedOut
      case .reported(let report): error.isNotWritten ? Self(report, addressee) : .requestTimedOut
      }
  }

  /// Makes a client refresh its metadata, and check its position. Nil if it knows the current leader epoch, or names none.
  init?(leaderEpoch known: Int32, current: Int32) {
    guard known >= 0, known != current else { return nil }
    self = known < current ? .fencedLeaderEpoch : .unknownLeaderEpoch
  }

  private init(_ report: ErrorReport, _ addressee: Addressee) {
    self =
      switch (ErrorReason(report.reason), report.kind) {
      case (.diskFull, _), (.queueFull, _), (.tooManyFiles, _), (.storageFailed, _), (_, .dataLoss):
        addressee.storage
      case (.rateLimited, _): addressee.busy
      case (.recordTooLarge, _), (.messageTooLarge, _): .messageTooLarge
      case (.logPartitions, _): .invalidPartitions
      case (.groupNotFound, _): .groupIdNotFound
      case (.notLeader, _), (_, .unavailable): addressee.elsewhere
      case (_, .notFound): .unknownTopicOrPartition
      case (_, .alreadyExists): .topicAlreadyExists
      case (_, .outOfRange): .offsetOutOfRange
      case (_, .invalidArgument): .invalidRequest
      case (_, .permissionDenied), (_, .unauthenticated):
        Self(denied: report.metadata.first { $0.0 == "action" }?.1 ?? "")
      case (_, .resourceExhausted), (_, .failedPrecondition): .policyViolation
      case (_, .cancelled), (_, .deadlineExceeded), (_, .aborted): .requestTimedOut
      case (_, .unknown), (_, .unimplemented), (_, .internal): .unknownServerError
      }
  }

  private init(denied action: String) {
    self =
      switch action {
      case "group": .groupAuthorizationFailed
      case "transaction": .transactionalIdAuthorizationFailed
      case "access", "cluster.read": .clusterAuthorizationFailed
      default: .topicAuthorizationFailed
      }
  }
}
