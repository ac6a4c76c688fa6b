import LogAPI
import LogOperations
import Logging
import Observability

extension LogServiceCore {
  /// Runs the erasures until the task is cancelled. An operator learns of late ones by an alarm, and of finished ones by the log.
  func keepErasures(_ alarms: OutsideAlarms, _ logger: Logger) async {
    await keepErasures {
      alarms.replace(.erasures, with: $0)
    } onFinish: {
      var fields: Logger.Metadata = [
        "id": "\($0.id)", "log": "\($0.log)", "subject": "\($0.subject)",
        "records": "\($0.records)",
      ]
      if !$0.remains.isEmpty { fields["remains"] = "\($0.remains)" }
      logger.notice("\(LineLogHandler.erasureMessage)", metadata: fields)
    }
  }
}
