// Names of version 0.3, which called a backup a snapshot.

/// The earlier name of ``BackupSummary``.
@available(*, deprecated, renamed: "BackupSummary")
public typealias SnapshotSummary = BackupSummary

extension CommitLog {
  /// The earlier name of ``backup(_:)``.
  @available(*, deprecated, renamed: "backup(_:)")
  @discardableResult
  public func snapshot(
    _ sink: (_ piece: UnsafeRawBufferPointer) throws -> Void
  ) throws -> SnapshotSummary {
    try backup(sink)
  }
}

extension CommitLogError {
  /// The earlier name of ``changedDuringBackup``.
  @available(*, deprecated, renamed: "changedDuringBackup")
  public static var changedUnderSnapshot: CommitLogError { .changedDuringBackup }

  /// Lets `catch CommitLogError.changedUnderSnapshot` match, although that is no case.
  @_disfavoredOverload
  public static func ~= (pattern: CommitLogError, error: any Error) -> Bool {
    error as? CommitLogError == pattern
  }
}
