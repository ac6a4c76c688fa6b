import Logging

/// Logs that the leader does not reach this server. That is normal for a while after a restart at a new IP address, until
/// name servers have forgotten the old one, so advice comes later.
struct UnreachedReport {
  /// Twice the time for which Kubernetes lets names be cached.
  private static let patience: Duration = .seconds(60)

  private let address: String
  private let logger: Logger
  private var since: ContinuousClock.Instant?
  private var hasAdvised: Bool = false

  init(_ address: String, _ logger: Logger) { (self.address, self.logger) = (address, logger) }

  /// - Parameter why: what the leader says, if it was asked.
  mutating func note(why: String?) {
    var fields: Logger.Metadata = ["address": "\(address)"]
    if let why { fields["why"] = "\(why)" }
    guard let since else {
      self.since = .now
      if why != nil { logger.notice("the leader does not reach this server yet", metadata: fields) }
      return
    }
    guard !hasAdvised, since.duration(to: .now) > Self.patience else { return }
    hasAdvised = true
    logger.error(
      "the leader has not reached this server for a minute: check the network, and advertise.rpc",
      metadata: fields)
  }

  mutating func end() { (since, hasAdvised) = (nil, false) }
}
