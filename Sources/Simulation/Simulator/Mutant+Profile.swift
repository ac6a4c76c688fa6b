package import Mutants

extension Mutant {
  var concernsPacks: Bool {
    [
      .packsByUncommitted, .packsBeyondApplied, .fetchedCountsAsCurrent, .snapshotBeforeFetch,
      .incompleteCountsAsUp,
    ].contains(self) || [.space, .guards, .holds].contains(profile) || profile.hasQueues
      || profile.hasKeyedLogs
  }

  /// For a mutant that few runs detect: a seed whose run of 20 s does. It only saves time, and may become outdated.
  package var likelySeed: UInt64? {
    switch self {
    case .uploadsWithoutReadBack, .lostJobKeepsOutputs, .repeatTakesNewJobs, .historyKeepsLeases,
      .jobsDueByLogTime, .idsWithoutWindow, .schedulesCatchUp, .sweepIgnoresRestorePoints:
      2
    case .delaysBeginByClusterTime, .notesTakeAllRoom: 3
    case .historyKeepsTransactions, .snapshotWithoutLeases, .newLeaderSkipsJobs: 4
    case .transactionsJudgedByApplied: 5
    case .falseStampsStay, .endNeedsSpace, .lateSurveyCounted: 9
    case .falseScheduleTimesStay, .snapshotOverNewerLog: 10
    case .admitsByOwnDisk: 11
    case .cursorsJudgedByApplied, .removesWhatOtherLogsNeed, .atomicAppendInPieces,
      .fetchedCountsAsCurrent, .snapshotBeforeFetch, .snapshotWithoutUsers, .usersJudgedByApplied:
      12
    case .offsetsExpireByTimeOfDay, .packsBeyondApplied: 13
    case .packsByUncommitted: 15
    case .compactionStopsWhenFull: 16
    case .twoChangesAtOnce: 19
    case .preVotesCountedAsVotes, .staleVotesCounted: 21
    case .resendsWholeLog: 26
    case .incompleteCountsAsUp: 36
    case .confirmedByFirstAppend: 48
    case .schedulesRepeatTimes: 58
    case .duplicateAnsweredEarly: 61
    case .startsAtUncommitted: 68
    default: nil
    }
  }

  /// The fault profile that detects this mutant (a deliberate bug) soonest.
  package var profile: Profile {
    switch self {
    case .acknowledgedBeforeSync: .crash
    case .votesForShorterLog, .answersBeforeCommit, .answersTwice, .answersForgotten,
      .answersNotWritten:
      .leader
    case .oldTermCommittedByCount: .figure8
    case .preVotesCountedAsVotes, .staleVotesCounted: .elections
    case .readsBeforeNoOperation, .readsJoinSentRequest, .startsAtUncommitted: .reads
    case .tornNodeVotes, .confirmedByFirstAppend, .lateSurveyCounted: .torn
    case .changeBeforeNoOperation, .ignoresElectedNonMember, .leaderCountsItselfEarly: .members
    case .snapshotOverNewerLog, .snapshotInstalledBeforeDurable, .snapshotWithoutProducers,
      .snapshotWithoutMembers, .entriesInsteadOfSnapshot, .segmentsRemovedWithoutState,
      .logStartBeforeCommit, .logStartMovesBack, .removesWhatOtherLogsNeed, .fetchedCountsAsCurrent,
      .snapshotBeforeFetch, .packsBeyondApplied, .incompleteCountsAsUp:
      .trims
    case .leadsWithFailedDisk, .answersOutOfOrder: .disk
    case .historyContinues: .history
    case .doubtWaitsForAll: .gone
    case .resendsWholeLog: .net
    case .stampsByOwnClock, .offsetsExpireByTimeOfDay: .clocks
    case .stateFallsBackToInitialMembers: .rot
    case .commitsToLogEnd, .packsByUncommitted: .leader
    case .levelWithoutAll, .leadsBelowFloor, .cursorsJudgedByApplied, .atomicAppendInPieces: .calm
    case .electsWithoutProof: .links
    case .dropsWhenFull, .admitsByOwnDisk, .reserveIsFreeSpace, .packsGrow, .fullFollowerWaits,
      .stateAheadCountsAsApplied, .reserveIgnoresState:
      .space
    case .forwardsAgain: .net
    case .snapshotWithoutUsers: .trims
    case .usersJudgedByApplied: .calm
    case .answersAheadOfCommit, .readsPassAnswered, .unwrittenOutsideWindow, .fullLeaderStays,
      .slowLeaderStays, .handsOverAmongEquals, .handsOverAcrossCut, .handsOverBeforeCommit:
      .slow
    case .unfitCountsAsFit, .removesWithoutWriteTest, .stoppingCampaigns: .sick
    case .sequencesJudgedByApplied, .snapshotWithoutSequences, .sequencesForgottenEarly,
      .refusesRememberedRepeat, .sequenceErrorAfterRefusal, .anyBatchSetsSequence:
      .producers
    case .groupIgnoresEpoch, .groupIgnoresStart, .groupRepeatAppends, .groupSkipsOnTakeover: .groups
    case .groupRedrivesTwice, .groupIgnoresPause: .groups
    case .compactsByUncommitted, .snapshotWithoutVectors, .readerIgnoresVector,
      .packsByUncommittedRemovals, .cutCountsAsCurrent, .tombstoneFirst, .compactionStopsWhenFull,
      .sweepTrustsPacks, .sweepIgnoresSegments, .sweepIgnoresSilentServer:
      .compaction
    case .stableEndIgnoresOthers, .orderPassesOpen, .nextPassesOpen, .abortKeepsRecords,
      .abortMovesOffsets,
      .snapshotWithoutTransactions, .retentionPassesOpen, .compactionPassesOpen,
      .transactionsJudgedByApplied, .transactionIgnoresEpoch, .transactionAnsweredEarly,
      .endNeedsSpace, .delayedEndAccepted, .historyKeepsTransactions:
      .transactions
    case .uploadsWithoutReadBack, .evictsWithoutReading, .restorePointOfLaterPacks,
      .garbageIgnoresKeptManifests, .garbageIgnoresOrder, .sweepIgnoresRestorePoints:
      .bucket
    case .takeOverKeepsNothing, .garbageIgnoresKeptPoints, .movedClusterOwnsAlone,
      .bucketIgnoresOwner:
      .prefix
    case .newLeaderSkipsJobs, .lostJobKeepsOutputs, .repeatTakesNewJobs, .snapshotWithoutLeases,
      .historyKeepsLeases, .jobsDueByLogTime, .idsWithoutWindow:
      .queues
    case .schedulesRepeatTimes, .falseScheduleTimesStay, .scheduledJobsPileUp,
      .schedulesCatchUp, .deadJobEndsSchedule, .setRestartsSchedule:
      .queues
    case .jobEndNeedsSpace, .notesTakeAllRoom: .drain
    case .delaysBeginByClusterTime, .falseStampsStay, .schedulesRunEarly: .skew
    case .onlyOffsetsHold: .topics
    case .verdictIgnoresRecentTerms, .verdictIgnoresUnknownTerms, .guardOutlivesRemoval,
      .guardOutlivesLog, .duplicateIgnoresValues, .guardOutlivesHistory, .guardPassesEnd,
      .verdictIgnoresOpenRecords, .conflictOnOpenRecord, .repeatIsGuarded, .idsIgnoreRecentTerms,
      .guardsBeforeIDs, .unindexedCountsAsAbsent:
      .guards
    case .holdsEndEarly, .holdsNeverEnd, .allHoldsEndAtOnce, .reliesOnFullFollower,
      .deletionAwaitsFullFollower:
      .holds
    case .offsetsIgnoreGeneration, .generationBeforeCommit, .rebalanceEndsEarly,
      .failoverEndsSessions:
      .groups
    case .voteNotPersisted, .termSavedWithoutVote, .voteClearedInSameTerm: .elections
    case .truncatesOnShortAppend, .duplicateAnsweredEarly: .net
    case .readsWithoutQuorum: .reads
    case .twoChangesAtOnce, .membershipOutlivesTruncation, .learnersCounted: .members
    case .staleAnswersCounted, .entriesFromThePast: .late
    case .uncommittedApplied, .offsetsOutliveTruncation: .leader
    }
  }
}
