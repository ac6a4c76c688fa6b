/// An error of a commit log.
public enum CommitLogError: Error, Equatable, Sendable {
  /// `offset` is beyond the end of the log, which contains the offsets `available`.
  case offsetOutOfRange(offset: UInt64, available: Range<UInt64>)
  /// The record at `offset` was removed. The log now starts at `start`.
  case offsetTruncated(offset: UInt64, start: UInt64)
  /// The log cannot be truncated at `offset`, which is inside `batch`: batches are removed only as a whole.
  case insideBatch(offset: UInt64, batch: Range<UInt64>)
  /// `file` is damaged at byte `position`. `offset` is the first record that may be affected.
  case corrupt(file: String, position: UInt64, offset: UInt64, what: String)
  /// The system call `call` on `file` failed with the error number `code` (errno).
  case io(file: String, call: String, code: Int32)
  /// The disk of `file` is full. Nothing was written; retry when there is free space.
  case diskFull(file: String)
  /// `file` cannot be opened: the process or the system has reached its limit of open files or memory mappings. Nothing
  /// was written; retry when some are free.
  case outOfFiles(file: String)
  /// An earlier write or fsync failed. The log accepts no more writes until it is opened again; reads still work.
  case poisoned(why: String)
  /// Another process has the data folder open. `pid` is its process id, if known.
  case locked(folder: String, pid: Int32?)
  /// `folder` cannot be used as a data folder, for the reason `why`.
  case notADataFolder(folder: String, why: String)
  /// `file` belongs to another log: it contains the log id `found` instead of `expected`.
  case foreign(file: String, expected: String, found: String)
  /// `file` has the format version `found`. This version of the library supports versions up to `supported`.
  case unsupportedFormat(file: String, found: Int, supported: Int)
  /// A later version of distlog wrote the file or folder `what`, which needs feature level `level`. This version does
  /// not support that level.
  case laterVersion(what: String, level: UInt32)
  /// This server of a cluster cannot serve the records of these old entries yet. Other servers can.
  case incomplete(entries: ClosedRange<UInt64>)
  /// The log is closed.
  case closed
  /// The log's end was truncated while a backup was reading it. Start the backup again.
  case changedDuringBackup
  /// The batch has `bytes` bytes, more than the maximum of `limit` bytes.
  case batchTooLarge(bytes: Int, limit: Int)
  /// The batch contains no records.
  case emptyBatch
  /// The entries to write do not continue the log: the first one has the index `index` instead of `expected`.
  case notNext(index: UInt64, expected: UInt64)
  /// A server cannot read `object` from its cluster's bucket. Unless it `isLost`, a later attempt may succeed.
  case remote(object: String, isLost: Bool, why: String)
}

extension CommitLogError {
  /// Whether the operation can be retried later: nothing was written, and the log is still usable.
  package var isRetryable: Bool {
    switch self {
    case .diskFull, .outOfFiles: true
    default: false
    }
  }

  /// The store file that this error reports as damaged; nil for all other errors.
  package var damagedSegment: String? {
    guard case .corrupt(let file, _, _, _) = self, file.hasSuffix(".store") else { return nil }
    return file
  }

  /// Whether the data can be read only by a later version of distlog.
  package var isOfLaterVersion: Bool {
    switch self {
    case .unsupportedFormat, .laterVersion: true
    default: false
    }
  }
}

extension CommitLogError {
  /// Advice to the user when a lost file cannot be rebuilt.
  package static var remedy: String {
    "\(clusterRemedy); otherwise keep the folder, which may have the only copy of records (`distlogd dump` prints them). "
      + "On a single server, restore a backup. In a cluster, start the other servers; if a majority is lost for good, "
      + "see `distlogd recover --help`"
  }
  /// Advice to the user when `distlogd verify --repair` can rebuild the lost file.
  static var repairRemedy: String {
    "\(clusterRemedy); otherwise, `distlogd verify --repair` rebuilds it"
  }
  /// Advice to the user for most damage in a cluster, where other servers have the data.
  private static var clusterRemedy: String {
    "if other servers of its cluster have a leader, remove this server, move its data folder aside and add it again"
  }

  /// Appends the advice `remedy` to the message of a `corrupt` error. Other errors stay unchanged.
  func advising(_ remedy: String) -> CommitLogError {
    guard case .corrupt(let file, let position, let offset, let what) = self else { return self }
    return .corrupt(
      file: file, position: position, offset: offset, what: "\(what); \(remedy)")
  }
}

extension CommitLogError: CustomStringConvertible {
  public var description: String {
    switch self {
    case .offsetOutOfRange(let offset, let available):
      "offset \(offset) is beyond the end of the log, whose next offset is \(available.upperBound)"
    case .offsetTruncated(let offset, let start):
      "offset \(offset) was removed; the log starts at \(start)"
    case .insideBatch(let offset, let batch):
      "offset \(offset) is inside a batch that starts at offset \(batch.lowerBound); batches are removed only as a whole"
    case .corrupt(let file, let position, let offset, let what):
      "\(file) is damaged at byte \(position) (offset \(offset)): \(what)"
    case .io(let file, let call, let code):
      "\(call) on \(file) failed: \(errorText(code))"
    case .diskFull(let file): "no space left on the disk of \(file)"
    case .outOfFiles(let file):
      "too many open files or memory mappings to open \(file): raise the limit (ulimit -n, LimitNOFILE= of systemd, "
        + "or vm.max_map_count)"
    case .poisoned(let why): "the log accepts no more writes until it is opened again: \(why)"
    case .locked(let folder, let pid):
      "\(folder) is in use by "
        + (pid.map { "the process \($0)" } ?? "another process")
    case .notADataFolder(let folder, let why): "\(folder) cannot be used as a data folder: \(why)"
    case .foreign(let file, let expected, let found):
      "\(file) belongs to another log (\(found) instead of \(expected))"
    case .unsupportedFormat(let file, let found, let supported):
      "\(file) has format \(found); this program knows formats up to \(supported)"
    case .laterVersion(let what, let level):
      "\(what) was written by a later version of distlog, at feature level \(level); this program knows levels up to "
        + "\(FeatureLevel.current): use that version"
    case .incomplete(let entries):
      "this server cannot serve the records of the entries \(entries.lowerBound) to \(entries.upperBound) until it has "
        + "caught up with another server; without one, restore a backup"
    case .remote(let object, _, let why): "cannot read \(object) from the bucket: \(why)"
    case .closed: "the log is closed"
    case .changedDuringBackup:
      "the log's end was truncated during the backup; start the backup again"
    case .batchTooLarge(let bytes, let limit):
      "a batch of \(bytes) bytes is over the limit of \(limit)"
    case .emptyBatch: "a batch needs at least one record"
    case .notNext(let index, let expected):
      "the entries to write start at index \(index), but the log's next index is \(expected)"
    }
  }
}
