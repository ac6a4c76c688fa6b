package import ClusterProtocol
package import GRPCFrontend
package import LogAPI
package import LogOperations
package import RPC
import ReplicaAccess

/// Queues, their jobs and their schedules.
package final class QueueFeature: GRPCFeature {
  private static let alarmInterval: Duration = .seconds(10)

  let openWorkCalls: OpenWorkCalls = .init()
  let jobReaders: JobReaders = .init()
  let summaries: SharedAnswer<[QueueSummary]> = .init()

  package init() {}

  package func addMethods(to router: inout MethodRouter) {
    router.addQueues()
    router.addJobs()
    router.addSchedules()
  }

  package func handler(of method: LogMethod, _ call: ServerCall, on service: GRPCService) -> (
    any ServerCallHandler
  )? {
    guard method == .workQueue else { return nil }
    return WorkQueueCall(service.requester(call, changes: true), on: service.loop.operations)
  }

  package func metrics(of core: LogServiceCore) async -> String {
    await QueueHealth.metrics(core.queues.summaries())
  }

  package func run(on core: LogServiceCore, raise: @escaping @Sendable ([ServerAlarm]) -> Void)
    async
  {
    repeat {
      await raise(QueueHealth.alarms(core.queues.summariesForAlarms()))
    } while (try? await Task.sleep(for: Self.alarmInterval)) != nil
  }

  package func serversChanged(in core: LogServiceCore) {
    openWorkCalls.note(leader: core.runner.status.leader)
  }
  package func drain() { openWorkCalls.drain() }
}

extension LogServiceCore {
  var queueFeature: QueueFeature { feature(QueueFeature.self) }
}
