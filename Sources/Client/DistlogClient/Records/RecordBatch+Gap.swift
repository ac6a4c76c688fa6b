internal import Diagnostics

extension RecordBatch {
  /// Why a read of several logs goes on without some records. Later servers may report other causes.
  public struct Gap: RawRepresentable, Hashable, Sendable {
    /// The value of `ConsumeResponse.gap`.
    public let rawValue: String

    /// Creates a cause from its name.
    public init(rawValue: String) { self.rawValue = rawValue }

    /// The log was deleted. Later records with its name belong to a new log.
    public static let logDeleted = Gap(rawValue: "LOG_DELETED")
    /// Records of the log were deleted before the read reached them.
    public static let truncated = Gap(rawValue: ErrorReason.offsetTruncated.name)
    /// The access rules have taken the log out of the read, or have added it without its earlier records.
    public static let accessChanged = Gap(rawValue: "ACCESS_CHANGED")
  }
}
