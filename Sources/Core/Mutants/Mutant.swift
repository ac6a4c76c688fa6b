/// Deliberate bugs for tests of the simulator, which must detect each of them. Most break a rule of docs/internals/raft-rules.md.
package enum Mutant: String, CaseIterable, Codable, Sendable {
  /// Breaks rule 1: term and vote are never written to disk.
  case voteNotPersisted
  /// Breaks rule 1: the term is saved without the vote.
  case termSavedWithoutVote
  /// Breaks rule 6: a follower acknowledges entries before they are on its disk.
  case acknowledgedBeforeSync
  /// Breaks rule 7: the leader counts its own entries towards a majority before they are on its disk.
  case leaderCountsItselfEarly
  /// Breaks rule 9: the leader commits entries of earlier terms by counting replicas.
  case oldTermCommittedByCount
  /// Breaks rule 11: a follower removes the entries after the last one of an AppendEntries, though none conflicts.
  case truncatesOnShortAppend
  /// Breaks rule 12: a follower commits entries that may differ from the leader's.
  case commitsToLogEnd
  /// Breaks rule 4: a candidate counts votes of earlier terms.
  case staleVotesCounted
  /// Breaks rule 15: a candidate counts pre-votes as votes.
  case preVotesCountedAsVotes
  /// Breaks rule 3: a server that steps down within a term forgets its vote.
  case voteClearedInSameTerm
  /// Breaks rule 5: a voter does not check whether the candidate's log is up-to-date.
  case votesForShorterLog
  /// Breaks rule 10: a leader serves linearizable reads before it has committed an entry of its term.
  case readsBeforeNoOperation
  /// Breaks rule 18: a leader serves linearizable reads without confirmation by a majority.
  case readsWithoutQuorum
  /// Breaks rule 18: a follower's read uses a read index that was requested before the read arrived.
  case readsJoinSentRequest
  /// Breaks rule 19: a membership change starts before the previous one is committed.
  case twoChangesAtOnce
  /// Breaks rule 19: a leader changes the membership before it has committed an entry of its term.
  case changeBeforeNoOperation
  /// Breaks rule 32: a server that may have lost acknowledged entries votes and campaigns like any other.
  case tornNodeVotes
  /// Breaks rule 32: a server that may have lost entries trusts its log once an entry of the new leader is committed.
  case confirmedByFirstAppend
  /// Breaks rule 32: a late response to an earlier pre-vote round counts as a report of where the voter's log ends now.
  case lateSurveyCounted
  /// Breaks rule 32: a voter that may have lost entries refuses its vote until all voters have reported their log ends
  /// to the candidate, even if the candidate is known to have these entries.
  case doubtWaitsForAll
  /// Breaks rule 19: a member votes for a candidate that it does not know as a member, and then ignores it as leader.
  case ignoresElectedNonMember
  /// Breaks rule 14: after two lost connections a follower is sent the whole log again.
  case resendsWholeLog
  /// Breaks rule 44: the leader timestamps and expires entries by its own clock, not by those of a majority.
  case stampsByOwnClock
  /// Breaks rule 14: a response to an earlier replication session changes the follower's match index.
  case staleAnswersCounted
  /// Breaks rule 8: a leader whose disk write failed continues to lead.
  case leadsWithFailedDisk
  /// Breaks rule 4: a follower accepts entries from the leader of an earlier term.
  case entriesFromThePast
  /// Breaks rule 19: truncation removes a membership entry, but the membership stays in force.
  case membershipOutlivesTruncation
  /// Breaks rule 20: learners count towards a majority.
  case learnersCounted
  /// Breaks rule 22: entries are applied before they are committed.
  case uncommittedApplied
  /// Breaks rule 24: a duplicate request is answered before the entry of the original is committed.
  case duplicateAnsweredEarly
  /// Breaks rule 25: after entries are truncated, the next record does not get the offset of the first removed one.
  case offsetsOutliveTruncation
  /// Breaks rule 21: a snapshot replaces a log that already has the snapshot's last entry.
  case snapshotOverNewerLog
  /// Breaks rule 21: a snapshot replaces the log before the snapshot is durable.
  case snapshotInstalledBeforeDurable
  /// Breaks rule 24: snapshots lack the producer state.
  case snapshotWithoutProducers
  /// Breaks rule 19: the membership in a snapshot does not take effect.
  case snapshotWithoutMembers
  /// Breaks rule 21: a follower that needs removed entries is sent the remaining ones instead of a snapshot.
  case entriesInsteadOfSnapshot
  /// Breaks rule 40: log segments are removed before the replicated state as of their last entry is durable.
  case segmentsRemovedWithoutState
  /// Breaks rule 22: a server that cannot read its state continues with the initial members.
  case stateFallsBackToInitialMembers
  /// Breaks rule 40: segments are removed before the new log start is committed.
  case logStartBeforeCommit
  /// Breaks rule 40: the log start moves back.
  case logStartMovesBack
  /// Breaks rule 23: requests are answered when their entry is on the leader's disk, before it is committed.
  case answersBeforeCommit
  /// Breaks rule 23: requests are answered twice.
  case answersTwice
  /// Requests of a stream are answered out of order.
  case answersOutOfOrder
  /// Some requests are never answered.
  case answersForgotten
  /// Breaks rule 23: requests whose outcome is unknown are answered as certainly not written.
  case answersNotWritten
  /// The cluster's feature level is raised although one member does not support it.
  case levelWithoutAll
  /// A new leader leaves a feature level below the floor as it is.
  case leadsBelowFloor
  /// A change of a cursor is validated against the committed cursors, without those in the log's last entries.
  case cursorsJudgedByApplied
  /// Breaks rule 46: truncating the default log removes entries with records of named logs.
  case removesWhatOtherLogsNeed
  /// Breaks rule 47: each log of an atomic append gets an entry of its own.
  case atomicAppendInPieces
  /// Breaks rule 48: packing drops records whose deletion is not committed.
  case packsByUncommitted
  /// Breaks rule 48: packing drops records of entries that it has not applied, because it does not know their logs.
  case packsBeyondApplied
  /// Breaks rule 48: fetched records are served before the entries that have deleted those between them are applied.
  case fetchedCountsAsCurrent
  /// Breaks rule 48: a snapshot replaces the log before the live records of its entries are fetched.
  case snapshotBeforeFetch
  /// Breaks rule 48: a voter is removed although the remaining ones are a majority only with an incomplete server.
  case incompleteCountsAsUp
  /// Breaks rule 48: a server with a full disk removes segments by the limits, without an entry.
  case dropsWhenFull
  /// Breaks rule 39: the leader admits records that no majority has room for.
  case admitsByOwnDisk
  /// Breaks rule 39: the reserve is only free space, which another program can take.
  case reserveIsFreeSpace
  /// Breaks rule 39: the reserve keeps its size while the replicated state grows.
  case reserveIgnoresState
  /// Breaks rule 39: a segment is copied even if its pack is larger.
  case packsGrow
  /// Breaks rule 39: a follower without room does not ask the leader what is deleted.
  case fullFollowerWaits
  /// Breaks rule 48: a pack that was cleaned by the leader's state is served before that state is applied.
  case stateAheadCountsAsApplied
  /// Breaks rule 23: a server passes on requests again whose outcome is unknown.
  case forwardsAgain
  /// Breaks rule 49: after a restore or a recovery, ids and revisions count on from the entry's index.
  case historyContinues
  /// Breaks rule 45: lost connections alone count as the end of the leader's process.
  case electsWithoutProof
  /// Breaks rule 26: a consumer that starts at a timestamp gets an uncommitted record.
  case startsAtUncommitted
  /// Breaks rule 51: a Kafka producer's batch is validated against the committed batches only.
  case sequencesJudgedByApplied
  /// Breaks rule 51: snapshots lack the batches of Kafka producers.
  case snapshotWithoutSequences
  /// Breaks rule 58: a leader whose disk lags answers entries that it has only sent.
  case answersAheadOfCommit
  /// Breaks rule 58: reads do not wait for the entries that this server has answered before its own write.
  case readsPassAnswered
  /// Breaks rule 58: answered entries that the leader has not written do not count against the window.
  case unwrittenOutsideWindow
  /// Breaks rule 58: a leader stays although its disk has no room for entries that it has answered.
  case fullLeaderStays
  /// Breaks rule 59: a slow leader never hands over.
  case slowLeaderStays
  /// Breaks rule 59: a leader hands over because it is slow, even if the others are as slow.
  case handsOverAmongEquals
  /// Breaks rule 59: a slow leader hands over to a server that needs it for a majority.
  case handsOverAcrossCut
  /// Breaks rule 60: the leader ignores what followers report about their fitness.
  case unfitCountsAsFit
  /// Breaks rule 60: a voter is removed without proof that the others store entries.
  case removesWithoutWriteTest
  /// Breaks rule 60: a stopping server starts elections.
  case stoppingCampaigns
  /// Breaks rule 61: a leader hands over as soon as its successor has all entries.
  case handsOverBeforeCommit
  /// Breaks rule 57: a snapshot lacks the users and stored rules.
  case snapshotWithoutUsers
  /// Breaks rule 57: the leader checks a change of users against the applied state, not against the end of its log.
  case usersJudgedByApplied
  /// Breaks rule 51: a full table forgets a Kafka producer that has just written.
  case sequencesForgottenEarly
  /// Breaks rule 51: a server that takes no records refuses a batch without looking for a repeat.
  case refusesRememberedRepeat
  /// Breaks rule 51: a batch gets a sequence error because the one before it was refused for the moment.
  case sequenceErrorAfterRefusal
  /// Breaks rule 51: the first batch that arrives from a forgotten producer sets its sequence, even if it is not its oldest.
  case anyBatchSetsSequence
  /// Breaks rule 50: a former owner of a slot can commit.
  case groupIgnoresEpoch
  /// Breaks rule 50: a commit need not start at the slot's position.
  case groupIgnoresStart
  /// Breaks rule 50: a repeated commit appends its records again.
  case groupRepeatAppends
  /// Breaks rule 50: the slots of a lost member go on at the end of the source.
  case groupSkipsOnTakeover
  /// Breaks rule 50: a redriven letter goes on waiting, so the next redrive delivers it again.
  case groupRedrivesTwice
  /// Breaks rule 50: the members of a paused group get slots.
  case groupIgnoresPause
  /// Breaks rule 52: retention ignores a subscribed partition in which the group has no offset.
  case onlyOffsetsHold
  /// Breaks rule 52: a member of an earlier generation can commit offsets.
  case offsetsIgnoreGeneration
  /// Breaks rule 52: members learn a generation or an assignment before it is committed.
  case generationBeforeCommit
  /// Breaks rule 52: a rebalance does not wait for all members.
  case rebalanceEndsEarly
  /// Breaks rule 52: a new leader ends the sessions of Kafka's members.
  case failoverEndsSessions
  /// Breaks rule 52: a group without members ages by the leader's time of day.
  case offsetsExpireByTimeOfDay
  /// Breaks rule 53: readers see removals before they are committed.
  case compactsByUncommitted
  /// Breaks rule 53: snapshots lack the deletion vectors.
  case snapshotWithoutVectors
  /// Breaks rule 53: a read returns removed records whose bytes are still stored.
  case readerIgnoresVector
  /// Breaks rule 48: packing drops records whose removal is not committed.
  case packsByUncommittedRemovals
  /// Breaks rule 48: a pack that lacks removed records is read with a state from before their removal.
  case cutCountsAsCurrent
  /// Breaks rule 54: a tombstone is removed before a pass has removed the earlier records of its key.
  case tombstoneFirst
  /// Breaks rule 39: compaction waits while the disks are full.
  case compactionStopsWhenFull
  /// Breaks rule 55: when one transaction ends, its logs are stable although others are open in them.
  case stableEndIgnoresOthers
  /// Breaks rule 55: a reader of several logs passes entries with open records.
  case orderPassesOpen
  /// Breaks rule 55: a reader of several logs that starts at "next" begins after open records.
  case nextPassesOpen
  /// Breaks rule 55: an abort moves the stable end without removing the records.
  case abortKeepsRecords
  /// Breaks rule 55: an abort moves the groups' offsets, as a commit does.
  case abortMovesOffsets
  /// Breaks rule 55: snapshots lack the transactions.
  case snapshotWithoutTransactions
  /// Breaks rule 55: retention deletes records beyond the stable end.
  case retentionPassesOpen
  /// Breaks rule 55: an open record supersedes the earlier records of its key.
  case compactionPassesOpen
  /// Breaks rule 56: a transactional batch is validated against the committed transactions only.
  case transactionsJudgedByApplied
  /// Breaks rule 56: the coordinator accepts the requests of a fenced producer.
  case transactionIgnoresEpoch
  /// Breaks rule 56: an answer that needs no entry of its own does not wait for a commit.
  case transactionAnsweredEarly
  /// Breaks rule 56: no transaction ends while the disks are full.
  case endNeedsSpace
  /// Breaks rule 56: a delayed EndTxn of an older connection ends the next transaction.
  case delayedEndAccepted
  /// Breaks rule 56: transactions and their producer ids outlive a restore or a recovery.
  case historyKeepsTransactions
  /// Breaks rule 63: a verdict holds although the leader has since appended a record with one of its terms.
  case verdictIgnoresRecentTerms
  /// Breaks rule 63: a verdict holds although the leader does not know the terms of the records since.
  case verdictIgnoresUnknownTerms
  /// Breaks rule 63: a guard holds although records after its offset were deleted.
  case guardOutlivesRemoval
  /// Breaks rule 63: a guard holds although this leader has erased records of its terms.
  case guardOutlivesErasure
  /// Breaks rule 63: an erasure that this leader does not remember counts as one of other terms.
  case guardOutlivesUnknownErasure
  /// Breaks rule 63: a guard holds although its history has lost records.
  case guardIgnoresCount
  /// Breaks rule 63: after any erasure in its log, a guard is stale.
  case guardEndsWithAnyErasure
  /// Breaks rule 63: a guard holds in a later log of the same name.
  case guardOutlivesLog
  /// Breaks rule 63: a write is a duplicate if its ids exist with other values.
  case duplicateIgnoresValues
  /// Breaks rule 63: a guard holds after a restore.
  case guardOutlivesHistory
  /// Breaks rule 63: a guard holds although its offset is past the log's end.
  case guardPassesEnd
  /// Breaks rule 63: a verdict ignores the records of open transactions.
  case verdictIgnoresOpenRecords
  /// Breaks rule 63: a conflict rests on a record of an open transaction.
  case conflictOnOpenRecord
  /// Breaks rule 63: a producer's repeated request is judged by its guards and ids.
  case repeatIsGuarded
  /// Breaks rule 63: the leader does not compare a write's ids with the records that it has appended since the verdict.
  case idsIgnoreRecentTerms
  /// Breaks rule 63: guards are searched before ids, so a repeated write conflicts with itself.
  case guardsBeforeIDs
  /// Breaks rule 63: what the index has not reached counts as absent.
  case unindexedCountsAsAbsent
  /// Breaks rule 39: the holds of cursors end although the disks have space.
  case holdsEndEarly
  /// Breaks rule 39: the holds of cursors outlast full disks.
  case holdsNeverEnd
  /// Breaks rule 39: active consumers lose their hold together with idle ones.
  case allHoldsEndAtOnce
  /// Breaks rule 39: a follower that cannot catch up for lack of space counts for a majority.
  case reliesOnFullFollower
  /// Breaks rule 39: a deletion waits for a follower that cannot catch up.
  case deletionAwaitsFullFollower
  /// Breaks rule 39: a full follower keeps a reserve for state that the leader has deleted, and so never reaches the deletion.
  case reserveKeepsDeletedState
  /// Breaks the queues' invariant 1: a new leader looks for plain jobs only among those that are written later.
  case newLeaderSkipsJobs
  /// Breaks the queues' invariant 2: the outputs of a job that the worker has lost are stored.
  case lostJobKeepsOutputs
  /// Breaks the queues' invariant 2: a repeated request ends the lease that its first copy has got.
  case repeatTakesNewJobs
  /// Breaks the queues' invariant 3: a snapshot lacks the leases.
  case snapshotWithoutLeases
  /// Breaks the queues' invariant 3: leases outlive a restore or a recovery.
  case historyKeepsLeases
  /// Breaks the queues' invariant 4: jobs are due by the log's time.
  case jobsDueByLogTime
  /// Breaks the queues' invariant 4: delays begin by the cluster time, although a clock that is behind may have set it.
  case delaysBeginByClusterTime
  /// Breaks the queues' invariant 4: a delay that has begun by a clock that was ahead is not corrected.
  case falseStampsStay
  /// Breaks the queues' invariant 5: an id is free as soon as its job has ended.
  case idsWithoutWindow
  /// Breaks the queues' invariant 6: no job ends while the disks are full.
  case jobEndNeedsSpace
  /// Breaks the queues' invariant 6: on full disks, the notes of jobs may take all room for commands.
  case notesTakeAllRoom
  /// Breaks the schedules' invariant 1: times are used again after the clock has gone back.
  case schedulesRepeatTimes
  /// Breaks the schedules' invariant 1: times are due by the latest clock.
  case schedulesRunEarly
  /// Breaks the schedules' invariant 1: a next time from a clock that was ahead is not computed again.
  case falseScheduleTimesStay
  /// Breaks the schedules' invariant 2: a job is added although the last one is waiting or running.
  case scheduledJobsPileUp
  /// Breaks the schedules' invariant 2: each missed time adds its own job.
  case schedulesCatchUp
  /// Breaks the schedules' invariant 3: a dead job counts as waiting.
  case deadJobEndsSchedule
  /// Breaks the schedules' invariant 4: a schedule that is set again forgets the time that is due.
  case setRestartsSchedule
  /// Breaks rule 64: a sweep takes each sorted pack for clean.
  case sweepTrustsPacks
  /// Breaks rule 64: a server counts as clean although it has segments from before the sweep.
  case sweepIgnoresSegments
  /// Breaks rule 64: a server that does not answer counts as clean.
  case sweepIgnoresSilentServer
  /// Breaks rule 64: the bucket counts as clean while earlier restore points remain.
  case sweepIgnoresRestorePoints
  /// Breaks rule 64: a server confirms an erasure that its restart would not apply.
  case confirmsBeforeSave
  /// Breaks the bucket's invariant 3: a manifest lists objects that the leader has not read back.
  case uploadsWithoutReadBack
  /// Breaks the bucket's invariant 3: a server evicts packs without reading the tables of their objects itself.
  case evictsWithoutReading
  /// Breaks the bucket's invariant 4: a restore point has packs that were cleaned by a later state than its checkpoint.
  case restorePointOfLaterPacks
  /// Breaks the bucket's invariant 5: objects are deleted although an earlier manifest that remains lists them.
  case garbageIgnoresKeptManifests
  /// Breaks the bucket's invariant 5: objects are deleted although they are newer than the deleter's manifest.
  case garbageIgnoresOrder
  /// Breaks the bucket's invariant 8: a take-over keeps no restore point of the clusters that it displaces.
  case takeOverKeepsNothing
  /// Breaks the bucket's invariant 8: objects are deleted although a kept restore point lists them.
  case garbageIgnoresKeptPoints
  /// Breaks the bucket's invariant 8: a cluster whose voters all have new addresses goes on as the only owner.
  case movedClusterOwnsAlone
  /// Breaks the bucket's invariant 6: a history goes on uploading and deleting after another has taken over.
  case bucketIgnoresOwner
  /// Breaks the bucket's invariant 6: copies of one cluster write the same claim, and each takes the other's for its own.
  case copiesShareClaim
  /// Breaks the bucket's invariant 3: while rehearsals fail, nobody examines an object that a reader has reported.
  case suspectsAwaitRehearsal
}
