package import Raft

#if !DISTLOG_MUTANTS
  extension NoMutant {
    var concernsPacks: Bool { false }
  }
#endif

extension MutantName {
  var concernsPacks: Bool {
    [
      .packsByUncommitted, .packsBeyondApplied, .fetchedCountsAsCurrent, .snapshotBeforeFetch,
      .incompleteCountsAsUp,
    ].contains(self) || profile == .space
  }

  /// The fault profile that detects this mutant (a deliberate bug) soonest; nil = the one that the seed selects.
  package var profile: Profile? {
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
    case .levelWithoutAll, .cursorsJudgedByApplied, .atomicAppendInPieces: .calm
    case .electsWithoutProof: .links
    case .dropsWhenFull, .admitsByOwnDisk, .reserveIsFreeSpace, .packsGrow, .fullFollowerWaits,
      .stateAheadCountsAsApplied:
      .space
    case .forwardsAgain: .net
    case .sequencesJudgedByApplied, .snapshotWithoutSequences, .sequencesForgottenEarly,
      .refusesRememberedRepeat, .sequenceErrorAfterRefusal:
      .producers
    case .groupIgnoresEpoch, .groupIgnoresStart, .groupRepeatAppends, .groupSkipsOnTakeover: .groups
    case .offsetsIgnoreGeneration, .generationBeforeCommit, .rebalanceEndsEarly,
      .failoverEndsSessions:
      .groups
    default: nil
    }
  }
}
