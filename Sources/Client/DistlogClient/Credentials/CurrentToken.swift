internal import RPC

/// The access token or password that a client sends with its calls. `renew` reads it again from its source, such as a file.
package struct CurrentToken {
  /// How long a token is used before its source is read again.
  static let maxAge = Duration.seconds(1)

  private let source: @Sendable () throws(DistlogError) -> String
  package private(set) var text: String
  private var lastRead: ContinuousClock.Instant
  /// The token in `text`, in the form that the channels to all servers share.
  let shared: BearerToken

  package init(_ source: AccessToken, at now: ContinuousClock.Instant = .now) throws(DistlogError) {
    try self.init("Bearer", source.current, at: now)
  }

  init(_ login: UserLogin) throws(DistlogError) {
    try self.init("Basic", { () throws(DistlogError) in try login.credentials() }, at: .now)
  }

  private init(
    _ scheme: String, _ source: @escaping @Sendable () throws(DistlogError) -> String,
    at now: ContinuousClock.Instant
  ) throws(DistlogError) {
    self.source = source
    text = try source()
    lastRead = now
    shared = BearerToken(text, scheme: scheme)
  }

  /// Makes the next `renew` read the source.
  mutating func expire() { lastRead -= Self.maxAge }

  /// Reads the source again, unless that was done less than a second ago. If it has no valid token, the old one stays.
  package mutating func renew(at now: ContinuousClock.Instant = .now) {
    guard now - lastRead >= Self.maxAge else { return }
    lastRead = now
    guard let newest = try? source(), newest != text else { return }
    text = newest
    shared.replace(newest)
  }
}
