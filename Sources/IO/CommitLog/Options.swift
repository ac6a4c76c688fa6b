extension CommitLog {
  /// Options of a log. Sizes are in bytes.
  public struct Options: Sendable {
    /// Maximum size of a segment's store file. A batch that is larger gets a segment of its own.
    public var segmentBytes = 64 << 20
    /// Maximum size of a segment's index, which takes 12 bytes per batch. A full index starts a new segment.
    public var indexBytes = 4 << 20
    /// Disk space is reserved before it is written, in steps of this size.
    public var reserveStep = 8 << 20
    /// What `applyRetention` keeps. By default it keeps everything.
    public var retention = Retention()
    /// Called with a message for the program's log, for example when `open` removed an incomplete write.
    public var note: @Sendable (String) -> Void = { _ in }
    /// Returns the current time, ns since 1970.
    package var clock: @Sendable () -> UInt64 = SteadyClock.now
    /// Whether an entry is committed once it is durable on this disk: true for a standalone log, false in a cluster.
    package var acknowledgesOnWrite = true
    /// Whether the log uses a `Reserve`, which its owner has to refill regularly.
    package var keepsReserve = false
    /// Without one, the records of a `SentBatch` cannot be read.
    package var decoder: (any BatchDecoder)?
    /// Without one, packs are written uncompressed, and compressed records cannot be read.
    package var codec: (any BlockCodec)?
    /// Without one, evicted records cannot be read.
    package var store: (any ObjectStore)?
    /// Generates the ids of a new data folder.
    package var newIdentity: @Sendable () -> LogIdentity = {
      LogIdentity(clusterID: .random(), storageID: .random(), logInstanceID: .random())
    }

    /// Creates the default options.
    public init() {}

    /// Stops the process if an option is out of range.
    func checked() -> Options {
      precondition(segmentBytes >= 256, "segmentBytes must be 256 or more, not \(segmentBytes)")
      precondition(indexBytes >= 12, "indexBytes must be 12 or more, not \(indexBytes)")
      precondition(reserveStep >= 1, "reserveStep must be 1 or more, not \(reserveStep)")
      return self
    }
  }
}
