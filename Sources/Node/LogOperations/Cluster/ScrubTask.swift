package import CommitLog

/// Reads the whole log in the background to find damage while other servers still have good copies (Schwarz et al.,
/// "Disk scrubbing in large archival storage systems", 2004). Reads one segment at a time, at a limited rate, and
/// pauses for a day when it has read all.
package final class ScrubTask: Sendable {
  private let task: Task<Void, Never>

  /// - Parameters:
  ///   - thread: a thread that may wait for the disk.
  ///   - bytesPerSecond: at least 1.
  ///   - found: called on `thread` for each damage found.
  package init(
    _ log: CommitLog, on thread: DiskThread, bytesPerSecond: Int,
    found: @escaping @Sendable (CommitLogError) -> Void
  ) {
    task = Task {
      /// First entry of the file that was read last; 0 at the start of a pass.
      var last: UInt64 = 0
      /// When the pass began, and the first entry of the last file then.
      var pass = (began: ContinuousClock.now, end: UInt64(0))
      var pause = Duration.seconds(1)
      let day = Duration.seconds(24 * 60 * 60)
      while (try? await Task.sleep(for: pause)) != nil {
        let files = log.segmentFiles
        // If the log grows faster than it is read, old packs must get their turn again nevertheless.
        if last >= pass.end, pass.began.duration(to: .now) > day { last = 0 }
        if last == 0 { pass = (.now, files.last?.index ?? 0) }
        guard let file = files.first(where: { $0.index > last }) else {
          last = 0
          pause = day
          continue
        }
        last = file.index
        await withCheckedContinuation { done in
          thread.run {
            do throws(CommitLogError) {
              try log.check(file.path)
            } catch {
              found(error)
            }
            done.resume()
          }
        }
        pause = .milliseconds(1) + .seconds(Double(file.bytes) / Double(max(1, bytesPerSecond)))
      }
    }
  }

  /// Stops the search. Returns when the read in progress has ended.
  package func stop() async {
    task.cancel()
    await task.value
  }
}
