import Agent
import Foundation
import Logging
import Synchronization

/// Ends the process if its stop takes too long, or is asked for twice. That is as safe as a crash. It has a thread of its
/// own, because any other may wait for a disk that hangs.
final class StopDeadline: Sendable {
  /// What a stop may take beyond `shutdown.drain`. The grace periods in `deploy` allow for it.
  private static let margin: Duration = .seconds(10)
  private static let reportInterval: Duration = .seconds(5)

  let progress: StopProgress = .init()
  private let requests: DispatchSemaphore = .init(value: 0)
  private let settings: Mutex<(drain: Duration, logger: Logger)>

  /// - Parameter logger: is used until the settings are read.
  init(_ logger: Logger) {
    settings = Mutex((.zero, logger))
    let thread = Thread { [self] in watch() }
    thread.name = "stop"
    thread.start()
  }

  func use(drain: Duration, _ logger: Logger) { settings.withLock { $0 = (drain, logger) } }

  func stopRequested() { requests.signal() }

  private func watch() {
    requests.wait()
    let began: ContinuousClock.Instant = .now
    var nextReport: Duration = Self.reportInterval
    while requests.wait(timeout: .now() + .milliseconds(100)) == .timedOut {
      let (drain, logger) = settings.withLock { $0 }
      let passed: Duration = (progress.lastHeld ?? began).duration(to: .now)
      if passed >= drain + Self.margin {
        logger.error(
          "the stop has taken too long, and the server ends as in a crash",
          metadata: ["waits_for": "\(progress.awaited)", "longest": "\(drain + Self.margin)"])
        Exit.atOnce(Exit.input)
      } else if passed >= nextReport {
        nextReport = passed + Self.reportInterval
        logger.notice("still stopping", metadata: ["waits_for": "\(progress.awaited)"])
      }
    }
    settings.withLock { $0.logger }.warning("stopped immediately by a second signal")
    Exit.atOnce(130)
  }
}
