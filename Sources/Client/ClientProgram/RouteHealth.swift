internal import DistlogClient

/// Lets a worker take jobs only while the route of `--post` can be connected to, and one at a time while a proxy reports it down.
final class RouteHealth: JobGate {
  private struct State {
    var isReachable: Bool = false
    /// The cause in the last warning about a connection.
    var reported: String?
    /// The requests in a row that the application itself has not answered.
    var misses: Int = 0
    var nextTrial: ContinuousClock.Instant = .now
    var hasTrial: Bool = false

    var isOpen: Bool { isReachable && misses < RouteHealth.maxMisses }
  }

  private static let maxMisses: Int = 5
  private static let firstPause: Duration = .milliseconds(100)
  private static let maxProbePause: Duration = .seconds(2)
  private static let maxTrialPause: Duration = .seconds(15)

  private let name: String
  private let notes: Notes
  private let probe: @Sendable () async throws -> Void
  private let state: Monitor<State> = Monitor(State())

  /// - Parameter probe: connects to the route, and sends nothing.
  init(_ name: String, notes: Notes, probe: @escaping @Sendable () async throws -> Void) {
    self.name = name
    self.notes = notes
    self.probe = probe
  }

  var isOpen: Bool { state.read { $0.isOpen } }

  func beginTrial() async -> Bool {
    _ = await state.wait { $0.isOpen || !$0.hasTrial ? true : nil }
    guard state.read({ !$0.isOpen && !exchange(&$0.hasTrial, with: true) }) else { return false }
    await awaitConnection()
    if !isOpen { try? await Task.sleep(until: state.read { $0.nextTrial }) }
    guard isOpen || Task.isCancelled else { return true }
    endTrial()
    return false
  }

  func endTrial() { state.change { $0.hasTrial = false } }

  func cannotConnect(_ error: any Error) {
    // What follows the semicolon in an error of TLS is a remedy for the cluster's settings.
    let cause = String("\(error)".prefix { $0 != ";" })
    let isNew: Bool = state.read { state in
      state.isReachable = false
      return exchange(&state.reported, with: cause) != cause
    }
    if isNew { notes.warnNow("cannot connect to \(name): \(cause); taking no jobs until it is up") }
  }

  /// The route has broken off, or a proxy has answered in its place.
  func missed() {
    let misses: Int = state.read { state in
      // Requests that fail together lengthen the pause only once.
      guard state.misses < Self.maxMisses || .now >= state.nextTrial else { return 0 }
      state.misses += 1
      let doublings: Int = min(max(0, state.misses - Self.maxMisses), 16)
      state.nextTrial = .now + min(Self.firstPause * (1 << doublings), Self.maxTrialPause)
      return state.misses
    }
    guard misses == Self.maxMisses else { return }
    notes.warnNow("\(name) seems to be down: sending one job at a time, with growing pauses")
  }

  func answered() {
    if state.read({ $0.misses > 0 }) { state.change { $0.misses = 0 } }
  }

  private func awaitConnection() async {
    var pause: Duration = Self.firstPause
    while !Task.isCancelled, !state.read({ $0.isReachable }) {
      do {
        try await probe()
        let wasReported: Bool = state.change { state in
          state.isReachable = true
          return state.reported.take() != nil
        }
        if wasReported { notes.warnNow("\(name) is up") }
      } catch {
        cannotConnect(error)
        try? await Task.sleep(for: pause)
        pause = min(pause * 2, Self.maxProbePause)
      }
    }
  }
}
