internal import DistlogClient

/// A record of a group or a job of a queue, as the command of `--exec` gets it.
protocol CommandWork: Sendable {
  var record: Record { get }
  var log: String { get }
  var attempt: Int { get }
  /// The variables that only this kind of work has.
  var ownVariables: [String: String] { get }

  func whenOverdue(_ terminate: @escaping @Sendable () -> String)
}

extension GroupWork: CommandWork {
  var ownVariables: [String: String] { ["RECORD_SLOT": "\(slot)", "RECORD_EPOCH": "\(epoch)"] }
}

extension QueueWork: CommandWork {
  var ownVariables: [String: String] {
    ["RECORD_JOB_ID": RecordVariables.text(Array((record.jobID ?? "").utf8))]
  }
}
