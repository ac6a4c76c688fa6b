package import AccessGate
package import LogOperations
package import ReplicaRunner

/// Users with passwords, and the access rules that the cluster stores.
package final class UserFeature: ServerFeature {
  private let runner: ReplicaRunner
  private let gate: AccessGate

  package init(_ runner: ReplicaRunner, _ gate: AccessGate) {
    (self.runner, self.gate) = (runner, gate)
  }

  package func addMethods(to router: inout MethodRouter) {
    router.addUsers(gate)
    router.addAccessRevision(runner)
  }
}
