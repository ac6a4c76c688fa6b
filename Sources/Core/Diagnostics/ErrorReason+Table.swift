// scripts/build/reference/errors.py reads this table as text. Links are relative to docs/.
// swift-format-ignore-file

extension ErrorReason {
  package var row: Row {
    switch self {
    // MARK: Temporary failures
    case .notLeader: Row("NOT_LEADER", .unavailable, isRefusal: true,
      "The call forbids forwarding, or the leader runs an older version. `leader_addr` has its address.",
      hint: "send the request to the leader; distlog's client finds it automatically")
    case .noLeader: Row("NO_LEADER", .unavailable, isRefusal: true,
      "The server knows no leader.", "Try again.", hint: "a majority of the servers must be up and able to reach each other")
    case .notReady: Row("NOT_READY", .unavailable, isRefusal: true,
      "The server is starting or catching up, or cannot read evicted records from the [bucket](bucket.md).",
      hint: "try again in a moment; if a new cluster is being formed, start its other servers")
    case .draining: Row("DRAINING", .unavailable, isRefusal: true,
      "The server takes no new calls.", hint: "the server is shutting down: try again, or use another server")
    case .notMember: Row("NOT_MEMBER", .unavailable, isRefusal: true,
      "The server is not a member, or has no contact with the leader. `servers` lists others.",
      hint: "use another server, or add this one with `distlog-client cluster add`; `distlogd dump` prints its records")
    case .rateLimited: Row("RATE_LIMITED", .resourceExhausted, isRefusal: true,
      "The server is overloaded. `RetryInfo` has a delay.", hint: "nothing was written; try again later")
    case .diskFull: Row("DISK_FULL", .resourceExhausted, isRefusal: true, http: 507,
      "A [disk is full](disk-space.md).", hint: "nothing was written; try again when the server has free disk space")
    case .tooManyFiles: Row("TOO_MANY_FILES", .resourceExhausted, isRefusal: true,
      "The server cannot open a file.", hint: "nothing was written; try again, and raise the server's limit of open files")
    case .outcomeUnknown: Row("OUTCOME_UNKNOWN", .aborted,
      "The records may or may not be in the log. The status can also be DEADLINE_EXCEEDED or UNAVAILABLE.",
      "A producer with an id sends them again, unchanged. Others check the log first.")
    case .deadlineExceeded: Row("DEADLINE_EXCEEDED", .deadlineExceeded, "The call's deadline has passed.", "Try again, or allow more time.")
    case .transactionOpen: Row("TRANSACTION_OPEN", .unavailable, "The read has to wait for the `transaction`.",
      hint: "try again when it has ended; `distlog-client transaction list` shows its age and timeout")
    case .stalled: Row("STALLED", .unavailable,
      "The server gets no new records. It knows no leader, or its disk is full or hangs.", "Read from another server.")
    case .consumerStalled: Row("CONSUMER_STALLED", .aborted,
      "The client has read nothing for `limits.consumerStall`.", "Resume the read.")
    case .backupStalled: Row("BACKUP_STALLED", .aborted,
      "The client has read nothing for `limits.consumerStall`.", "Repeat the backup.")

    // MARK: Access
    case .aclDenied: Row("ACL_DENIED", .permissionDenied, isRefusal: true,
      "No rule allows the `action` on the `object`, the `rule` denies it, or the producer's id belongs to another subject.",
      "Grant the [right](access.md) with `distlog-client acl grant`.")
    case .noCredentials: Row("NO_CREDENTIALS", .unauthenticated, isRefusal: true,
      "The client has not identified itself.", "Use a certificate, an access token or a password.")
    case .tokenInvalid: Row("TOKEN_INVALID", .unauthenticated, isRefusal: true,
      "The server does not accept the [access token](access.md).", "Get a new token, or correct the servers' settings.")
    case .tokenExpired: Row("TOKEN_EXPIRED", .unauthenticated, isRefusal: true,
      "The access token has expired.", hint: "get a new access token")
    case .passwordInvalid: Row("PASSWORD_INVALID", .unauthenticated, isRefusal: true,
      "The user does not exist, or the password is wrong or was replaced.", hint: "check the user's name and password")
    case .userExists: Row("USER_EXISTS", .alreadyExists, isRefusal: true,
      "The user exists with another password.", hint: "`distlog-client user rotate` gives it a new password")
    case .userNotFound: Row("USER_NOT_FOUND", .notFound, isRefusal: true,
      "The user does not exist.", hint: "`distlog-client user list` shows the users")
    case .accessLimit: Row("ACCESS_LIMIT", .failedPrecondition, isRefusal: true,
      "The users or stored rules have reached the `limit`.", "Delete some, or use prefixes in rules.")
    case .rightRemains: Row("RIGHT_REMAINS", .failedPrecondition, isRefusal: true,
      "The matching rules are revoked, but the `rule` has the same effect.",
      hint: "remove that rule, too; `distlog-client acl grant --deny` overrides a permission that has to stay")

    // MARK: Invalid requests and limits
    case .invalidArgument: Row("INVALID_ARGUMENT", .invalidArgument, isRefusal: true,
      "A field is wrong.", "Correct the field that the message names.")
    case .malformedMessage: Row("MALFORMED_MESSAGE", .invalidArgument, isRefusal: true,
      "The request cannot be decoded.", "Correct its encoding.")
    case .checksumMismatch: Row("CHECKSUM_MISMATCH", .invalidArgument, isRefusal: true,
      "`crc32c` is not the CRC-32C of value, key and headers.", "Correct it, or send the record again.")
    case .recordTooLarge: Row("RECORD_TOO_LARGE", .invalidArgument, isRefusal: true, streamHTTP: 413,
      "A record exceeds the `limit`.", hint: "split the record, or raise the server's logs.maxRecordBytes")
    case .messageTooLarge: Row("MESSAGE_TOO_LARGE", .resourceExhausted,
      "A message or its headers exceed [their limit](limits.md).", "Send less at once.")
    case .tooManyLogs: Row("TOO_MANY_LOGS", .resourceExhausted, "The logs have reached the `limit`.", "Delete some.")
    case .tooManyCursors: Row("TOO_MANY_CURSORS", .resourceExhausted, "The cursors have reached the `limit`.", "Delete some.")
    case .tooManyGroups: Row("TOO_MANY_GROUPS", .resourceExhausted, "The groups have reached their limit.", "Delete some.")
    case .tooManyMembers: Row("TOO_MANY_MEMBERS", .resourceExhausted, "The members have reached the `limit`.", "Run fewer.")
    case .subjectLimit: Row("SUBJECT_LIMIT", .resourceExhausted, isRefusal: true,
      "The caller has reached [its limit](limits.md) of the `resource`.", "Delete some.")
    // The request is not wrong, and clients of streams would take 409 for a conflict with another writer.
    case .featureLevel: Row("FEATURE_LEVEL", .failedPrecondition, isRefusal: true, streamHTTP: 501,
      "The cluster's feature level is too low.", "[Finish the upgrade](upgrade.md).")

    // MARK: Logs, producers and cursors
    case .offsetOutOfRange: Row("OFFSET_OUT_OF_RANGE", .outOfRange, isRefusal: true, streamHTTP: 400,
      "The record does not exist yet. `end` is the log's next offset.", hint: "read from an earlier offset, or wait for new records")
    case .offsetTruncated: Row("OFFSET_TRUNCATED", .outOfRange, streamHTTP: 410,
      "The record was deleted. `start` is the log's first offset.",
      hint: "skip the deleted records (--on-lost skip), or read from the earliest record; move a cursor there with `cursor set`")
    case .logNotFound: Row("LOG_NOT_FOUND", .notFound, isRefusal: true,
      "The log does not exist.", "Create it first.", hint: "`distlog-client log list` shows the logs")
    case .logExists: Row("LOG_EXISTS", .alreadyExists, "The log exists already.", "Use it, or choose another name.")
    case .keyNotFound: Row("KEY_NOT_FOUND", .notFound, "The key has no record, or its latest one is a tombstone.")
    case .latestUnknown: Row("LATEST_UNKNOWN", .failedPrecondition,
      "The key has a value in `partition`, but another partition has lost later records.",
      "If the key never moves, ask that partition.")
    case .logReadOnly: Row("LOG_READ_ONLY", .failedPrecondition, isRefusal: true,
      "The log takes no records now.", "Make it writable with `distlog-client log set`.")
    case .logClosed: Row("LOG_CLOSED", .failedPrecondition, "The log is closed for good.", "Write to another log.")
    case .logPartitions: Row("LOG_PARTITIONS", .failedPrecondition, isRefusal: true,
      "The request would change one partition alone, remove partitions, add some to a plain log, or let them expire.")
    case .partitionNeeded: Row("PARTITION_NEEDED", .failedPrecondition, isRefusal: true, http: 400,
      "The request has an offset or a key, but `log` has several `partitions`.",
      "Name [one partition](logs.md#partitions), read the whole topic, or write with a partitioner.")
    case .positionMismatch: Row("POSITION_MISMATCH", .failedPrecondition, streamHTTP: 410,
      "The position is from another cluster or topic, or from before a [restore](backup.md).", "Choose a new start.")
    case .offsetMismatch: Row("OFFSET_MISMATCH", .failedPrecondition, isRefusal: true,
      "The log's `next` offset is not the expected one.",
      hint: "read the records from the expected offset on before you write again: they are another producer's, or those of your own earlier try")
    case .conflict: Row("CONFLICT", .aborted, isRefusal: true, http: 409,
      "The record at `offset` has a key or tag of the guard, or an id of the write. `term` says which.",
      hint: "read the history again, and decide again; a new write needs a new id")
    case .idExists: Row("ID_EXISTS", .alreadyExists, isRefusal: true, http: 409,
      "The write's ids are stored with the same keys, values and tags, but other headers differ, or its other records are gone.",
      hint: "if this is a repeat, it is done; otherwise compare it with the stored record")
    case .erasureTooLarge: Row("ERASURE_TOO_LARGE", .failedPrecondition, isRefusal: true,
      "The marks of the erased records would not fit `limits.deletionVectorBytes`.",
      hint: "raise that setting on all servers, or truncate logs with many removed records")
    case .erasureIncomplete: Row("ERASURE_INCOMPLETE", .failedPrecondition,
      "The `erasure` has erased some `records`, but others may remain in the `logs`.", "Do what the message says, and [erase](erasure.md) again.")
    case .unconfirmed: Row("UNCONFIRMED", .failedPrecondition,
      "An erasure, or a change of users or rules, is stored, but may not be in force on the `servers`.",
      hint: "a server applies it when it catches up; stop one that is cut off and still has clients")
    case .guardStale: Row("GUARD_STALE", .failedPrecondition, isRefusal: true, http: 412,
      "The guard cannot be checked. The `cause` is restored, recreated, removed or erased.",
      hint: "read the history from its start, and use its guard")
    case .notIndexed: Row("NOT_INDEXED", .failedPrecondition, isRefusal: true, http: 400,
      "The write has a guard, but the `log` has no index.", "Turn it on with `distlog-client log set LOG --index on`.")
    case .sequenceGap: Row("SEQUENCE_GAP", .failedPrecondition, isRefusal: true,
      "The sequence number is not the next one.", "Send the missing requests first.")
    // Not a refusal: an earlier attempt may have succeeded.
    case .sequenceTooOld: Row("SEQUENCE_TOO_OLD", .failedPrecondition,
      "The sequence number is older than the producer's last 64 entries.", "Check the log before you send the records again.")
    case .producerUnknown: Row("PRODUCER_UNKNOWN", .failedPrecondition, isRefusal: true,
      "The servers do not know the producer's id.",
      hint: "create a new producer: servers remember only the latest 1,000 of each subject")
    case .producerFenced: Row("PRODUCER_FENCED", .failedPrecondition, isRefusal: true,
      "The producer's epoch is over.", "Stop it.", hint: "a newer producer with the same name has replaced this one")
    case .revisionMismatch: Row("REVISION_MISMATCH", .failedPrecondition, isRefusal: true,
      "Another consumer has moved the cursor. `revision` and `next_offset` say where it is.",
      hint: "each consumer needs a cursor of its own; `distlog-client cursor list` shows where a new run would start")
    case .cursorRewind: Row("CURSOR_REWIND", .failedPrecondition, isRefusal: true,
      "The cursor would move back from `next_offset`.", "If you mean that, use `distlog-client cursor set`.")
    case .cursorNotFound: Row("CURSOR_NOT_FOUND", .notFound, isRefusal: true,
      "The cursor does not exist. A consumer's first commit creates it.", hint: "`distlog-client cursor list` shows the cursors")
    case .transactionNotOpen: Row("TRANSACTION_NOT_OPEN", .failedPrecondition,
      "The id has no transaction to abort.", hint: "`distlog-client transaction list` shows the open ones")

    // MARK: Consumer groups
    case .fenced: Row("FENCED", .failedPrecondition,
      "The member's session has ended, its slot has moved, or another HTTP worker has taken its name.",
      "Drop uncommitted work, and go on from the committed positions.")
    case .groupNotFound: Row("GROUP_NOT_FOUND", .notFound,
      "The group does not exist. A group of one log is deleted with that log.", hint: "`distlog-client group list` shows the groups")
    case .groupExists: Row("GROUP_EXISTS", .alreadyExists, "The group exists already.", "Use it, or choose another name.")
    case .groupMismatch: Row("GROUP_MISMATCH", .failedPrecondition,
      "The group has another source or other slots, or belongs to Kafka clients.",
      hint: "`distlog-client group show` describes the group that has this name")
    case .groupNotEmpty: Row("GROUP_NOT_EMPTY", .failedPrecondition,
      "The Kafka group has members, or offsets in an open transaction.", "Stop its clients before you delete it.")
    case .notADeadLetter: Row("NOT_A_DEAD_LETTER", .failedPrecondition,
      "The `offset` is not a waiting dead letter of the group. Nothing was redriven.", "Leave it out.")
    case .tooManyDeadLetters: Row("TOO_MANY_DEAD_LETTERS", .failedPrecondition,
      "An earlier redrive is still being handled.", "Wait for it, and then redrive all letters at once.")
    case .slotMoved: Row("SLOT_MOVED", .failedPrecondition,
      "The slot has advanced, so nothing was skipped or reset.", "Look again. Pause the group before a reset.")
    case .nothingToSkip: Row("NOTHING_TO_SKIP", .failedPrecondition, "The slot has no waiting record.")

    // MARK: Queues
    case .notAQueue: Row("NOT_A_QUEUE", .failedPrecondition, isRefusal: true,
      "The request needs a queue, and the `log` is not one.",
      hint: "`distlog-client queue list` shows the queues, and `queue create` creates one")
    case .isAQueue: Row("IS_A_QUEUE", .failedPrecondition, isRefusal: true,
      "The `log` is a queue, and queues lack the feature that the message names.", "Use the `queue` commands, or an ordinary log.")
    case .queueFull: Row("QUEUE_FULL", .resourceExhausted, isRefusal: true,
      "The unfinished jobs of the queue, or of all queues, have reached the `limit`.",
      hint: "run more workers, discard dead jobs, or raise the queue's limit with `distlog-client queue set`")
    case .jobNotFound: Row("JOB_NOT_FOUND", .notFound, isRefusal: true,
      "The queue has no such job.", hint: "`distlog-client cat QUEUE` prints the unfinished jobs, and `queue jobs QUEUE` lists the dead ones")
    case .jobNotDead: Row("JOB_NOT_DEAD", .failedPrecondition, isRefusal: true,
      "Only a dead job can be redriven or discarded.",
      hint: "`distlog-client queue job` shows its state; to remove an unfinished job, use `queue cancel`")
    case .scheduleNotFound: Row("SCHEDULE_NOT_FOUND", .notFound, isRefusal: true,
      "The queue has no such schedule.", hint: "`distlog-client queue schedule list QUEUE` shows its schedules")
    case .tooManySchedules: Row("TOO_MANY_SCHEDULES", .resourceExhausted, isRefusal: true,
      "The schedules of all queues have reached their limit.", "Delete some, or make their values smaller.")

    // MARK: HTTP only
    case .crossSite: Row("CROSS_SITE", .permissionDenied,
      "The request comes from another site, or names an unknown host without TLS.", "List it in `http.origins` or `http.hosts`.")
    case .methodsOff: Row("METHODS_OFF", .permissionDenied,
      "This client may not call methods over HTTP.", "Use the TLS and certificate that gRPC needs, or set `http.methods`.")
    case .noPage: Row("NO_PAGE", .notFound, "The path does not exist.", "Correct it.")
    case .wrongMethod: Row("WRONG_METHOD", .unimplemented, http: 405, "The path does not support the method.", "Correct it.")
    case .contentTypeMismatch: Row("CONTENT_TYPE_MISMATCH", .failedPrecondition,
      "The log has another content type.", "Send the log's `Content-Type`.")
    case .logDiffers: Row("LOG_DIFFERS", .alreadyExists,
      "The log exists with another content type, expiry or closed state.", "`HEAD` shows them.")
    case .outOfOrder: Row("OUT_OF_ORDER", .failedPrecondition,
      "`Stream-Seq` is not greater than the last one, compared as bytes.", "Send a greater one.")
    case .duplicate: Row("DUPLICATE", .alreadyExists, "The producer's request is in the log already. HTTP answers 204.")
    case .tooManyRecords: Row("TOO_MANY_RECORDS", .invalidArgument, streamHTTP: 413,
      "The array has too many records.", "Split it into several requests.")
    case .unsupportedEncoding: Row("UNSUPPORTED_ENCODING", .invalidArgument, http: 415, "The body's encoding is not supported.",
      "Use `gzip` or `deflate`. For a method, use the type `application/json` or `application/proto`.")
    case .notImplemented: Row("NOT_IMPLEMENTED", .unimplemented, "distlog, or the log `default`, lacks that part of the protocol.")

    // MARK: Servers, disks and the bucket
    case .clusterMismatch: Row("CLUSTER_MISMATCH", .failedPrecondition,
      "The addresses lead to another cluster, or to several. The status can also be UNAVAILABLE.",
      "Correct them, or [merge the clusters](operations.md#the-cluster-is-split).")
    case .changeInProgress: Row("CHANGE_IN_PROGRESS", .unavailable, isRefusal: true,
      "Another change of the members or of the leader is under way.", "Try again.")
    case .changeOutcomeUnknown: Row("CHANGE_OUTCOME_UNKNOWN", .aborted,
      "The leader changed meanwhile.", hint: "`distlog-client servers` shows whether the change took effect")
    case .changeRefused: Row("CHANGE_REFUSED", .failedPrecondition, "The members cannot change so. The message says why.")
    case .transferFailed: Row("TRANSFER_FAILED", .failedPrecondition, "The leader cannot hand over. The message says why.")
    case .quorumAtRisk: Row("QUORUM_AT_RISK", .failedPrecondition,
      "The removal would leave no majority.", "Start the other servers first.")
    case .notCaughtUp: Row("NOT_CAUGHT_UP", .failedPrecondition,
      "The server is behind.", "Try again when `distlog-client cluster status` shows no lag.")
    case .serverNotFound: Row("SERVER_NOT_FOUND", .notFound, "No member has that name.", "`distlog-client servers` lists them.")
    case .serverExists: Row("SERVER_EXISTS", .alreadyExists, "A member has that name or address already.")
    case .serverUnreachable: Row("SERVER_UNREACHABLE", .failedPrecondition,
      "The leader cannot reach the server.", "Start it, and check its address.")
    case .peerRefused: Row("PEER_REFUSED", .failedPrecondition,
      "The new server and the leader do not accept each other.", "Check their certificates and `tls.peerNames`.")
    case .nodeMismatch: Row("NODE_MISMATCH", .failedPrecondition,
      "Between servers: a member has a new data folder.", "[Replace it](cluster.md).")
    case .logMismatch: Row("LOG_MISMATCH", .failedPrecondition,
      "Between servers: a member has another log.", "[Replace it](cluster.md).")
    case .duplicateNode: Row("DUPLICATE_NODE", .failedPrecondition,
      "Between servers: one runs on a copy of another's data folder.", "[Replace it](cluster.md).")
    case .storageFailed: Row("STORAGE_FAILED", .unavailable, isRefusal: true,
      "The server's disk has failed.", "Use another server, and [check the disk](operations.md#a-disk-is-slow-or-broken).")
    case .recordCorrupt: Row("RECORD_CORRUPT", .dataLoss,
      "The record is damaged on disk.", "[Repair the log](operations.md#a-servers-log-is-damaged).")
    case .noBucket: Row("NO_BUCKET", .failedPrecondition, "The leader has no bucket.", "Set `bucket.url` on all servers.")
    case .takeOverRefused: Row("TAKE_OVER_REFUSED", .failedPrecondition, "This cluster cannot own the bucket. The message says why.")
    case .saveRefused: Row("SAVE_REFUSED", .failedPrecondition, "There is no new restore point. The message says why.")
    case .discardRefused: Row("DISCARD_REFUSED", .failedPrecondition,
      "The cluster does not own the bucket, or keeps no restore point of that name.")
    case .bucketFailed: Row("BUCKET_FAILED", .aborted, "The store failed during a `bucket` command.", "Try again when it works.")
    case .bucketDamaged: Row("BUCKET_DAMAGED", .dataLoss,
      "The `object` with the records is missing or damaged.", "[Repair the bucket](operations.md#the-bucket-is-damaged).")

    // MARK: From the libraries
    case .unreachable: Row("UNREACHABLE", .unavailable, "No connection was made.", "Run `distlog-client doctor`.")
    case .unknownHost: Row("UNKNOWN_HOST", .unavailable, "The server's name does not resolve.", "Correct the name.")
    case .tlsFailed: Row("TLS_FAILED", .unavailable, "The handshake failed.", "Run `distlog-client doctor`, and read the server's log.")
    case .notDistlog: Row("NOT_DISTLOG", .unavailable, "Another program listens there.", "Correct the address.")
    case .connectionLost: Row("CONNECTION_LOST", .unavailable,
      "The connection broke.", "Try again. The error says whether a write's outcome is unknown.")
    case .streamStalled: Row("STREAM_STALLED", nil, "The server sent nothing for too long.", "Try again.")
    case .noServers: Row("NO_SERVERS", .invalidArgument, "No server is given.", "Name at least one.")
    case .badAddress: Row("BAD_ADDRESS", .invalidArgument, "A server's address is invalid.", "Write it as `host:port`.")
    case .badCertificateFile: Row("BAD_CERTIFICATE_FILE", .invalidArgument, "A certificate or key cannot be used.", "Correct the file.")
    case .badAccessToken: Row("BAD_ACCESS_TOKEN", .invalidArgument, "The access token cannot be used.", "Correct it or its file.")
    case .badLogin: Row("BAD_LOGIN", .invalidArgument, "The user name or the password cannot be used.", "Correct that setting.")
    case .producerFailed: Row("PRODUCER_FAILED", .failedPrecondition,
      "The record was not written, because an earlier failure (`cause`) stopped the producer.", "Create a new producer.")
    case .handlerStuck: Row("HANDLER_STUCK", .aborted, "Too many handlers hang, so the member has left.", "Restart the worker.")
    case .closed: Row("CLOSED", .cancelled, "The program has closed the client or producer.")
    case .cancelled: Row("CANCELLED", .cancelled, "The program has cancelled the call.")
    case .unimplemented: Row("UNIMPLEMENTED", .unimplemented, "The servers are too old for the call.", "[Upgrade](upgrade.md) them.")
    case .malformedAnswer: Row("MALFORMED_ANSWER", .internal, "The server's response is invalid.", "Report it as a bug.")

    // MARK: From the command line
    case .usage: Row("USAGE", nil, "The arguments are wrong.", "See `--help`.")
    case .badName: Row("BAD_NAME", nil, "The name is not valid for a context.")
    case .badInput: Row("BAD_INPUT", nil, "The input of `produce` is not in the given format.")
    case .noCA: Row("NO_CA", nil, "No CA certificate is set.", "Pass `--ca`.")
    case .noKey: Row("NO_KEY", nil, "Half of a key pair is missing.", "Pass both `--cert` and `--key`.")
    case .badSetting: Row("BAD_SETTING", nil, "A flag or an environment variable has an invalid value.")
    case .badKeyFile: Row("BAD_KEY_FILE", nil, "The key cannot sign tokens.")
    case .noContext: Row("NO_CONTEXT", nil, "The context does not exist, or none is in use.")
    case .badContext: Row("BAD_CONTEXT", nil, "The context's file is invalid.")
    case .noHome: Row("NO_HOME", nil, "There is no folder for contexts.", "Set `HOME`.")
    case .notConfirmed: Row("NOT_CONFIRMED", nil,
      "Nothing was done: the answer was not yes, or things have changed since the question.", "In a script, pass `--yes`.")
    case .execFailed: Row("EXEC_FAILED", nil, "The command of `--exec` cannot be run.")
    case .deadLetters: Row("DEAD_LETTERS", nil, "The member has finished, and has made dead letters.", "[Redrive them](groups.md).")
    case .undoesErasure: Row("UNDOES_ERASURE", nil,
      "The restore point has records that were [erased](erasure.md#restores) later.", "Restore a later point, or erase them again.")
    case .recordsLost: Row("RECORDS_LOST", nil,
      "Records were deleted before the cursor passed them.", "[Keep more](operations.md#limit-what-is-kept).")
    case .unhealthy: Row("UNHEALTHY", nil, "The cluster has a problem.", "[Find it](operations.md#find-out-what-is-wrong).")
    case .writesStopped: Row("WRITES_STOPPED", nil, "The cluster takes no writes.", "[Find out why](operations.md#writes-have-stopped).")
    case .diverged: Row("DIVERGED", nil, "The servers have different records.", "Keep their data folders, and report it.")
    case .incomplete: Row("INCOMPLETE", nil, "A server lacks old records.", "Wait until it has fetched them.")
    case .nothingInCommon: Row("NOTHING_IN_COMMON", nil,
      "The servers have no records to compare, or one still has an earlier log of that name.", "Try again later.")
    case .advertised: Row("ADVERTISED", nil, "A server advertises an address that does not work.", "Correct its `advertise.rpc`.")
    case .differentClusters: Row("DIFFERENT_CLUSTERS", nil,
      "The addresses lead to several clusters.", "Correct them, or [merge the clusters](operations.md#the-cluster-is-split).")
    case .badCertificate: Row("BAD_CERTIFICATE", nil, "`cert check` has found a fault.")
    case .certificateExpired: Row("CERTIFICATE_EXPIRED", nil, "The certificate has expired.", "Renew it.")
    case .certificateNotYetValid: Row("CERTIFICATE_NOT_YET_VALID", nil, "The certificate is not valid yet.", "Check the clock.")
    case .bucketDisputed: Row("BUCKET_DISPUTED", nil,
      "Copies of a cluster have used the bucket's prefix.", "Name a restore point with `--point`.")
    case .backupDamaged: Row("BACKUP_DAMAGED", nil, "The backup is damaged.", "Make or use another one.")
    case .noRestorePoint: Row("NO_RESTORE_POINT", nil, "The bucket has no such restore point.")
    case .verificationFailed: Row("VERIFICATION_FAILED", nil, "`bench` has read back other records than it wrote.")
    case .tooFewServers: Row("TOO_FEW_SERVERS", nil, "`bench failover` needs three voters.")
    case .notLocal: Row("NOT_LOCAL", nil, "`bench failover` needs the servers on this machine.")
    case .notHealthy: Row("NOT_HEALTHY", nil, "`bench failover` needs a healthy cluster.")
    case .localIO: Row("LOCAL_IO", nil, "A local file or stream has failed.")
    case .interrupted: Row("INTERRUPTED", nil, "The command was interrupted. Its output may end inside a record.")
    case .failed: Row("FAILED", nil, "Any other failure.")
    }
  }
}
