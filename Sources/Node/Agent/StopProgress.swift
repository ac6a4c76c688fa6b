import Logging
import Synchronization

/// Names what a slow stop waits for. Ending the process is left to the supervisor or a second signal, because no limit
/// suits every disk.
final class StopProgress: Sendable {
  private static let interval: Duration = .seconds(5)

  private let awaited: Mutex<String> = .init("")

  func waits(for what: String) { awaited.withLock { $0 = what } }

  /// Logs until the task is cancelled.
  func report(to logger: Logger) async {
    while (try? await Task.sleep(for: Self.interval)) != nil {
      let what: String = awaited.withLock { $0 }
      logger.notice("still stopping", metadata: ["waits_for": "\(what)"])
    }
  }
}
