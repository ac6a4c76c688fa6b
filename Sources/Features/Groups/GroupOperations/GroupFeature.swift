package import ClusterProtocol
package import GRPCFrontend
import GRPCWire
package import LogAPI
package import LogOperations
package import RPC
package import ReplicaAccess

/// Consumer groups, both distlog's own and those of Kafka's clients.
package final class GroupFeature: GRPCFeature {
  private static let alarmInterval: Duration = .seconds(10)

  let chunks: SharedChunks = .init()
  let searches: SharedSearches = .init()
  /// For changes without records.
  let rate: CursorRateLimit
  let missedRecords: MissedRecords = .init()
  let assignments: AssignmentWatch
  private let mayConfigure: @Sendable (_ subject: String, _ group: String) -> Bool

  /// - Parameter mayConfigure: decides on the settings of a Kafka group that another server has forwarded.
  package init(
    _ runner: any ReplicaAccess, _ limitReports: LimitReports,
    mayConfigure: @escaping @Sendable (_ subject: String, _ group: String) -> Bool
  ) {
    rate = CursorRateLimit(of: "changes of groups", limitReports)
    assignments = AssignmentWatch(runner)
    self.mayConfigure = mayConfigure
  }

  package func addMethods(to router: inout MethodRouter) {
    router.addGroups()
    router.addKafkaGroups(mayConfigure: mayConfigure)
  }

  package func handler(of method: LogMethod, _ call: ServerCall, on service: GRPCService) -> (
    any ServerCallHandler
  )? {
    switch method {
    case .readGroup: ConsumeCall<ReadGroupRequest>(service.loop, call)
    case .heartbeatGroup: service.heartbeat(by: service.requester(call, changes: false))
    default: nil
    }
  }

  package func metrics(of core: LogServiceCore) async -> String {
    let (groups, limit): (GroupOperations, Int) = (core.groups, GroupHealth.maxSeries)
    let first: [GroupInfo] = await groups.summaries(limit: limit)
    let rest: [GroupInfo] = await groups.total(after: limit).map { [$0] } ?? []
    return GroupHealth.metrics(
      first + rest, missed: groups.missedRecords(ofFirst: limit), at: core.clock())
  }

  package func run(on core: LogServiceCore, raise: @escaping @Sendable ([ServerAlarm]) -> Void)
    async
  {
    repeat {
      raise(core.runner.isLeader ? GroupHealth.alarms(core.runner.logs) : [])
    } while (try? await Task.sleep(for: Self.alarmInterval)) != nil
  }

  package func drain() { assignments.drain() }
  package var onCommit: (@Sendable () -> Void)? { assignments.committed }
}

extension LogServiceCore {
  var groupFeature: GroupFeature { feature(GroupFeature.self) }
}

extension GRPCService {
  fileprivate func heartbeat(by caller: Requester) -> any ServerCallHandler {
    AsyncCall(
      nil,
      ending: { [groups = core.groups] (request: [UInt8]) async -> AsyncCall.Ending in
        do throws(OperationError) {
          let pending: PendingAssignment = try await groups.heartbeat(request, by: caller)
          return { call in
            call.waitsOnPurpose = pending.request.waitMs > 0
            return pending.deliver(on: call.eventLoop) {
              call.finish(with: $0.mapError { Status($0) })
            }
          }
        } catch {
          return AsyncCall.ending(with: .failure(Status(error)))
        }
      })
  }
}
