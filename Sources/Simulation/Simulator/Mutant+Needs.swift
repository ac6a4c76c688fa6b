package import Mutants

extension Mutant {
  /// The runs that detect a mutant soonest. They draw no other features, so a new feature leaves them as they are.
  package struct Needs: Sendable {
    package let profile: Profile
    /// For a profile that borrows its faults; nil lets the seed draw them.
    package let faults: Profile?
    package let features: [Feature]
    /// The words by which a checker names the guarantee that the mutant violates; nil if any breach counts.
    package let breach: String?

    init(
      _ profile: Profile, under faults: Profile? = nil, with features: Feature...,
      breach: String? = nil
    ) {
      self.profile = profile
      self.faults = faults
      self.features = features
      self.breach = breach
    }
  }

  package var needs: Needs {
    switch self {
    // Raft
    case .acknowledgedBeforeSync: Needs(.crash)
    case .votesForShorterLog, .answersBeforeCommit, .answersTwice, .answersForgotten,
      .answersNotWritten, .commitsToLogEnd, .uncommittedApplied, .offsetsOutliveTruncation:
      Needs(.leader)
    case .oldTermCommittedByCount: Needs(.figure8)
    case .preVotesCountedAsVotes, .staleVotesCounted, .voteNotPersisted, .termSavedWithoutVote,
      .voteClearedInSameTerm:
      Needs(.elections)
    case .readsBeforeNoOperation, .readsJoinSentRequest, .startsAtUncommitted, .readsWithoutQuorum,
      .duplicateAnsweredEarly:
      Needs(.reads)
    case .tornNodeVotes, .confirmedByFirstAppend, .lateSurveyCounted: Needs(.torn)
    case .changeBeforeNoOperation, .ignoresElectedNonMember, .leaderCountsItselfEarly,
      .twoChangesAtOnce, .membershipOutlivesTruncation, .learnersCounted:
      Needs(.members)
    case .leadsWithFailedDisk, .answersOutOfOrder: Needs(.disk)
    case .doubtWaitsForAll: Needs(.gone)
    case .resendsWholeLog, .forwardsAgain, .truncatesOnShortAppend:
      Needs(.net)
    case .staleAnswersCounted, .entriesFromThePast: Needs(.late)
    case .electsWithoutProof: Needs(.links)
    case .answersAheadOfCommit, .readsPassAnswered, .unwrittenOutsideWindow, .fullLeaderStays,
      .slowLeaderStays, .handsOverAmongEquals, .handsOverAcrossCut, .handsOverBeforeCommit:
      Needs(.slow)
    case .unfitCountsAsFit, .removesWithoutWriteTest, .stoppingCampaigns: Needs(.sick)

    // The replicated state, snapshots and packs
    case .historyContinues: Needs(.history)
    case .stampsByOwnClock: Needs(.clocks)
    case .stateFallsBackToInitialMembers: Needs(.rot)
    case .levelWithoutAll, .leadsBelowFloor: Needs(.calm, with: .downgrades)
    case .cursorsJudgedByApplied: Needs(.calm)
    case .atomicAppendInPieces: Needs(.calm, with: .namedLogs)
    case .usersJudgedByApplied: Needs(.calm, with: .users)
    case .snapshotWithoutUsers: Needs(.trims, with: .users)
    case .snapshotOverNewerLog, .snapshotInstalledBeforeDurable, .snapshotWithoutProducers,
      .snapshotWithoutMembers, .entriesInsteadOfSnapshot, .segmentsRemovedWithoutState,
      .logStartBeforeCommit, .logStartMovesBack:
      Needs(.trims)
    case .removesWhatOtherLogsNeed: Needs(.trims, with: .namedLogs)
    case .fetchedCountsAsCurrent, .snapshotBeforeFetch, .packsBeyondApplied, .incompleteCountsAsUp:
      Needs(.trims, with: .namedLogs, .packs)
    case .packsByUncommitted: Needs(.leader, with: .namedLogs, .packs)

    // Full disks
    case .dropsWhenFull, .admitsByOwnDisk, .reserveIsFreeSpace, .fullFollowerWaits,
      .reserveIgnoresState, .reserveKeepsDeletedState:
      Needs(.space)
    case .stateAheadCountsAsApplied: Needs(.space, with: .namedLogs, .packs, .busyLogs)
    // A sorted pack is hardly ever larger than its segment.
    case .packsGrow: Needs(.space, with: .namedLogs, .oldPacks)
    case .holdsEndEarly, .holdsNeverEnd, .allHoldsEndAtOnce, .reliesOnFullFollower,
      .deletionAwaitsFullFollower:
      Needs(.holds)

    // Groups, and Kafka's producers
    case .groupIgnoresEpoch: Needs(.groups, breach: "two owners")
    case .groupIgnoresStart: Needs(.groups, breach: "out of order")
    case .groupRepeatAppends: Needs(.groups, breach: "not once")
    case .groupSkipsOnTakeover: Needs(.groups, breach: "skipped")
    case .groupRedrivesTwice: Needs(.groups, breach: "not redriven once")
    case .groupIgnoresPause: Needs(.groups, breach: "not paused")
    case .offsetsIgnoreGeneration: Needs(.groups, with: .kafkaGroup, breach: "not fenced")
    case .generationBeforeCommit: Needs(.groups, with: .kafkaGroup, breach: "not committed")
    case .rebalanceEndsEarly: Needs(.groups, with: .kafkaGroup, breach: "two owners")
    case .failoverEndsSessions: Needs(.groups, with: .kafkaGroup, breach: "removed early")
    case .offsetsExpireByTimeOfDay: Needs(.clocks, with: .kafkaGroup, breach: "expired early")
    case .onlyOffsetsHold: Needs(.topics, breach: "not held")
    case .sequencesJudgedByApplied, .sequencesForgottenEarly, .refusesRememberedRepeat,
      .sequenceErrorAfterRefusal, .anyBatchSetsSequence:
      Needs(.producers)
    case .snapshotWithoutSequences: Needs(.producers, under: .trims)

    // Compaction and transactions
    case .compactsByUncommitted, .readerIgnoresVector, .tombstoneFirst: Needs(.compaction)
    case .packsByUncommittedRemovals: Needs(.compaction, with: .packsByAge)
    case .snapshotWithoutVectors, .cutCountsAsCurrent:
      Needs(.compaction, under: .trims, with: .packsByAge)
    case .compactionStopsWhenFull: Needs(.compaction, under: .space)
    case .sweepTrustsPacks, .sweepIgnoresSegments, .sweepIgnoresSilentServer:
      Needs(.compaction, with: .packsByAge, .sweeps)
    case .stableEndIgnoresOthers, .orderPassesOpen, .nextPassesOpen, .abortKeepsRecords,
      .abortMovesOffsets, .retentionPassesOpen, .compactionPassesOpen,
      .transactionsJudgedByApplied, .transactionIgnoresEpoch, .transactionAnsweredEarly,
      .delayedEndAccepted:
      Needs(.transactions)
    case .snapshotWithoutTransactions: Needs(.transactions, under: .trims)
    case .endNeedsSpace:
      Needs(.transactions, under: .space, with: .busyLogs)
    case .historyKeepsTransactions: Needs(.transactions, under: .history)

    // The bucket
    case .uploadsWithoutReadBack, .evictsWithoutReading, .restorePointOfLaterPacks,
      .garbageIgnoresKeptManifests, .garbageIgnoresOrder:
      Needs(.bucket, with: .eviction, .packsByAge)
    case .confirmsBeforeSave: Needs(.compaction, with: .sweeps)
    case .sweepIgnoresRestorePoints: Needs(.bucket, with: .sweeps)
    case .takeOverKeepsNothing, .garbageIgnoresKeptPoints, .movedClusterOwnsAlone,
      .bucketIgnoresOwner, .copiesShareClaim, .suspectsAwaitRehearsal:
      Needs(.prefix)

    // Queues
    case .newLeaderSkipsJobs: Needs(.queues, under: .history, breach: "left waiting")
    case .lostJobKeepsOutputs: Needs(.queues, under: .history, breach: "not once")
    case .repeatTakesNewJobs: Needs(.queues, under: .history, breach: "no cause")
    case .historyKeepsLeases: Needs(.queues, under: .history, breach: "lost")
    case .jobsDueByLogTime: Needs(.queues, under: .history, breach: "early")
    case .idsWithoutWindow: Needs(.queues, under: .history, breach: "not dropped")
    case .snapshotWithoutLeases: Needs(.queues, under: .trims)
    case .schedulesRepeatTimes, .falseScheduleTimesStay, .schedulesCatchUp:
      Needs(.queues, under: .history, with: .schedules)
    case .scheduledJobsPileUp, .deadJobEndsSchedule, .setRestartsSchedule:
      Needs(.queues, with: .schedules)
    case .jobEndNeedsSpace: Needs(.drain, breach: "no space")
    case .notesTakeAllRoom: Needs(.drain)
    case .delaysBeginByClusterTime: Needs(.skew, breach: "early")
    case .falseStampsStay: Needs(.skew, breach: "no progress without faults")
    case .schedulesRunEarly: Needs(.skew, with: .schedules)

    // Guards
    case .verdictIgnoresRecentTerms, .verdictIgnoresUnknownTerms, .guardOutlivesRemoval,
      .guardOutlivesLog, .duplicateIgnoresValues, .guardPassesEnd, .verdictIgnoresOpenRecords,
      .conflictOnOpenRecord, .repeatIsGuarded, .idsIgnoreRecentTerms, .guardsBeforeIDs,
      .unindexedCountsAsAbsent:
      Needs(.guards)
    case .guardOutlivesErasure, .guardOutlivesUnknownErasure, .guardIgnoresCount,
      .guardEndsWithAnyErasure:
      Needs(.guards)
    case .guardOutlivesHistory: Needs(.guards, under: .history)
    }
  }
}
