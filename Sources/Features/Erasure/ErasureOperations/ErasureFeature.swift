package import ClusterProtocol
import LogAPI
package import LogOperations
package import Logging
import Observability
import ReplicaAccess
package import ReplicaRunner

/// The erasure of records, and the sweeps that remove their bytes.
package final class ErasureFeature: ServerFeature {
  fileprivate let survey: MemberSurvey
  private let logger: Logger

  package init(_ runner: ReplicaRunner, _ logger: Logger) {
    survey = MemberSurvey(runner: runner)
    self.logger = logger
  }

  package func addMethods(to router: inout MethodRouter) {
    router.add(.erase, MethodCall.erase)
    router.add(.listErasures, MethodCall.listErasures)
  }

  /// An operator learns of late erasures by an alarm, and of finished ones by the log.
  package func run(on core: LogServiceCore, raise: @escaping @Sendable ([ServerAlarm]) -> Void)
    async
  {
    await core.keepErasures(raise: raise) {
      var fields: Logger.Metadata = [
        "id": "\($0.id)", "log": "\($0.log)", "subject": "\($0.subject)",
        "records": "\($0.records)",
      ]
      if !$0.remains.isEmpty { fields["remains"] = "\($0.remains)" }
      logger.notice("\(LineLogHandler.erasureMessage)", metadata: fields)
    }
  }
}

extension LogServiceCore {
  var survey: MemberSurvey { feature(ErasureFeature.self).survey }
}
