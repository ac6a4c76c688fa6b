import ClusterProtocol
import LogAPI
import LogOperations

extension QueueConfig {
  private static let dayMs: Int64 = 86_400_000

  /// The settings in effect.
  init(_ settings: LogSettings) {
    self.init()
    let queue: QueueSettings = (settings.queue ?? QueueSettings()).effective
    (maxAttempts, retryDelayMs) = (queue.maxAttempts, queue.retryDelayMs)
    (processingLimitMs, maxJobs) = (queue.processingLimitMs, queue.maxJobs)
    idWindowMs = queue.idWindowMs == 0 ? -1 : queue.idWindowMs
    (paused, contentType) = (Toggle(queue.isPaused), settings.contentType)
  }

  /// The names of the settings that are given, and that a queue has otherwise. A pause is no setting.
  func differences(from queue: QueueConfig) -> [String] {
    func differing(_ setting: KeyPath<Self, some Equatable>, _ name: String) -> String? {
      [Self()[keyPath: setting], queue[keyPath: setting]].contains(self[keyPath: setting])
        ? nil : name
    }
    return [
      differing(\.maxAttempts, "max attempts"), differing(\.retryDelayMs, "retry delay"),
      differing(\.processingLimitMs, "processing limit"), differing(\.idWindowMs, "id window"),
      differing(\.maxJobs, "max jobs"), differing(\.contentType, "content type"),
    ].compactMap { $0 }
  }

  /// The settings of the log that a request to create or update a queue asks for.
  func settings(isNew: Bool) throws(OperationError) -> LogSettings {
    let limits: [(field: String, value: Int64, valid: ClosedRange<Int64>)] = [
      ("max_attempts", Int64(maxAttempts), 1...1_000_000),
      ("retry_delay_ms", Int64(retryDelayMs), 1...7 * Self.dayMs),
      ("processing_limit_ms", Int64(processingLimitMs), 100...7 * Self.dayMs),
      ("id_window_ms", idWindowMs, -1...365 * Self.dayMs),
      ("max_jobs", Int64(clamping: maxJobs), 1...Int64(QueueSettings.maxJobsInCluster)),
    ]
    for (field, value, valid) in limits where value != 0 && !valid.contains(value) {
      throw .invalid(
        "config.\(field)", "must be \(valid.lowerBound) to \(valid.upperBound), not \(value)")
    }
    guard [.unspecified, .on, .off].contains(paused) else {
      throw .invalid("config.paused", "\(paused.rawValue) is not a Toggle")
    }
    var queue = QueueSettings()
    (queue.maxAttempts, queue.retryDelayMs) = (maxAttempts, retryDelayMs)
    (queue.processingLimitMs, queue.idWindowMs) = (processingLimitMs, idWindowMs)
    (queue.maxJobs, queue.paused) = (maxJobs, paused == .on ? 1 : paused == .off ? -1 : 0)
    if isNew {
      (queue.secretLow, queue.secretHigh) = (.random(in: 0 ... .max), .random(in: 0 ... .max))
    }
    var config = LogConfig()
    config.contentType = contentType
    var settings: LogSettings = try config.settings(isNew: isNew, now: 0)
    settings.queue = queue
    return settings
  }
}
