internal import Diagnostics

/// A client's access token or password, and how long it waits for a new password.
struct ClientCredentials {
  var token: CurrentToken?
  private let configuration: ClientConfiguration
  /// Until when a refused password may be replaced; nil while it is accepted.
  private var patience: ContinuousClock.Instant?
  private var wasAccepted: Bool = false

  init(_ configuration: ClientConfiguration) throws(DistlogError) {
    self.configuration = configuration
    switch (configuration.accessToken, configuration.login) {
    case (_?, _?): throw .badLogin("set either accessToken or login")
    case (let source?, nil): token = try CurrentToken(source)
    case (nil, let login?): token = try CurrentToken(login)
    case (nil, nil): break
    }
  }

  mutating func noteAccepted() { (wasAccepted, patience) = (true, nil) }

  /// Whether a login that has failed so may soon succeed. Throws if the password is refused for good: it has never
  /// worked, is not from a file, or was not replaced within the timeout.
  mutating func mayRecover(from error: DistlogError) throws(DistlogError) -> Bool {
    guard let login = configuration.login else { return false }
    guard error.awaitsPassword else { return error.reason == .notReady }
    if patience == nil, wasAccepted, let file = login.file {
      patience = .now + configuration.timeout
      configuration.onWaiting?(.password(file: file), configuration.timeout)
    }
    if let patience, .now < patience { return true }
    var error: DistlogError = error
    error.isFinal = true
    error.metadata["user"] = login.user
    throw error
  }
}
