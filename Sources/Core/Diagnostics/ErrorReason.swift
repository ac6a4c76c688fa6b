/// Why a call or a command has failed. Errors carry the reason as text, because a newer server may have more.
package enum ErrorReason: CaseIterable, Sendable {
  case notLeader, noLeader, notReady, draining, notMember, rateLimited, diskFull, tooManyFiles
  case outcomeUnknown, deadlineExceeded, transactionOpen, stalled, consumerStalled, backupStalled

  case aclDenied, noCredentials, tokenInvalid, tokenExpired, passwordInvalid, userExists
  case userNotFound, accessLimit, rightRemains

  case invalidArgument, malformedMessage, checksumMismatch, recordTooLarge, messageTooLarge
  case tooManyLogs, tooManyCursors, tooManyGroups, tooManyMembers, subjectLimit
  case featureLevel, erasureTooLarge, erasureIncomplete, unconfirmed

  case offsetOutOfRange, offsetTruncated, logNotFound, logExists, keyNotFound, latestUnknown
  case logReadOnly, logClosed, logPartitions, positionMismatch, offsetMismatch, sequenceGap
  case sequenceTooOld, producerUnknown, producerFenced, revisionMismatch, cursorRewind
  case cursorNotFound, transactionNotOpen, partitionNeeded, conflict, idExists, guardStale,
    notIndexed

  case fenced, groupNotFound, groupExists, groupMismatch, groupNotEmpty, notADeadLetter
  case tooManyDeadLetters, slotMoved, nothingToSkip

  case notAQueue, isAQueue, queueFull, jobNotFound, jobNotDead, scheduleNotFound, tooManySchedules

  case crossSite, methodsOff, noPage, wrongMethod, contentTypeMismatch, logDiffers, outOfOrder
  case duplicate, tooManyRecords, unsupportedEncoding, notImplemented

  case clusterMismatch, changeInProgress, changeOutcomeUnknown, changeRefused, transferFailed
  case quorumAtRisk, notCaughtUp, serverNotFound, serverExists, serverUnreachable, peerRefused
  case nodeMismatch, logMismatch, duplicateNode, storageFailed, recordCorrupt, noBucket
  case takeOverRefused, saveRefused, discardRefused, bucketFailed, bucketDamaged

  case unreachable, unknownHost, tlsFailed, notDistlog, connectionLost, streamStalled, noServers
  case badAddress, badCertificateFile, badAccessToken, badLogin, producerFailed, handlerStuck
  case closed, cancelled, unimplemented, malformedAnswer

  case usage, badName, badInput, noCA, noKey, badSetting, badKeyFile, noContext, badContext, noHome
  case notConfirmed, execFailed, deadLetters, recordsLost, unhealthy, writesStopped
  case diverged, incomplete, nothingInCommon, advertised, differentClusters, badCertificate
  case certificateExpired, certificateNotYetValid, bucketDisputed, backupDamaged, noRestorePoint
  case undoesErasure
  case verificationFailed, tooFewServers, notLocal, notHealthy, localIO, interrupted, failed

  /// What is declared about a reason.
  package struct Row: Sendable {
    package let name: String
    /// The status of errors with this reason, unless they name another. Nil if it has none of its own.
    package let status: StatusCode?
    /// Whether the server has certainly written nothing.
    package let isRefusal: Bool
    /// The HTTP status, if it does not follow from `status`.
    package let http: Int?
    /// The HTTP status that the Durable Streams protocol asks for, if it is another one.
    package let streamHTTP: Int?
    package let explanation: String
    /// What to do, besides `hint`.
    package let advice: String?
    /// The advice that the Swift library and the command line show.
    package let hint: String?

    init(
      _ name: String, _ status: StatusCode?, isRefusal: Bool = false, http: Int? = nil,
      streamHTTP: Int? = nil, _ explanation: String, _ advice: String? = nil, hint: String? = nil
    ) {
      (self.name, self.status, self.isRefusal) = (name, status, isRefusal)
      (self.http, self.streamHTTP) = (http, streamHTTP)
      (self.explanation, self.advice, self.hint) = (explanation, advice, hint)
    }
  }

  private static let byName: [String: ErrorReason] = Dictionary(
    uniqueKeysWithValues: allCases.map { ($0.name, $0) })

  /// Nil if this version does not know the reason.
  package init?(_ name: String?) {
    guard let name, let reason = Self.byName[name] else { return nil }
    self = reason
  }

  package var name: String { row.name }
  package var status: StatusCode { row.status ?? .unknown }

  package static func == (name: String?, reason: ErrorReason) -> Bool { name == reason.name }
  package static func != (name: String?, reason: ErrorReason) -> Bool { name != reason.name }
}
