package import CommitLog

extension CommitLog.Options {
  /// The default options, with all that is needed to read a server's data folder.
  package static var withCodecs: CommitLog.Options {
    var options: CommitLog.Options = CommitLog.Options()
    options.decoder = KafkaBatchDecoder()
    options.codec = ZstdBlockCodec()
    return options
  }
}
