package import ClusterProtocol
import ReplicaAccess

/// What a feature adds to a server's log service. The server makes one object for each feature, and that object holds what the
/// feature's calls share. The feature finds it again with `LogServiceCore.feature`. Any thread.
package protocol ServerFeature: AnyObject, Sendable {
  func addMethods(to router: inout MethodRouter)
  /// Its metrics, in the text format of Prometheus.
  func metrics(of core: LogServiceCore) async -> String
  /// Does its work in the background until the task is cancelled. `raise` replaces all its alarms.
  func run(on core: LogServiceCore, raise: @escaping @Sendable ([ServerAlarm]) -> Void) async
  func serversChanged(in core: LogServiceCore)
  /// Ends the calls that wait, because the server stops.
  func drain()
  /// What the replica's thread calls after each commit. Read once, so that the other features cost a write nothing.
  var onCommit: (@Sendable () -> Void)? { get }
}

extension ServerFeature {
  package func metrics(of core: LogServiceCore) async -> String { "" }
  package func run(on core: LogServiceCore, raise: @escaping @Sendable ([ServerAlarm]) -> Void)
    async
  {}
  package func serversChanged(in core: LogServiceCore) {}
  package func drain() {}
  package var onCommit: (@Sendable () -> Void)? { nil }
}

extension LogServiceCore {
  /// The server must have been made with this feature.
  package func feature<Feature: ServerFeature>(_ kind: Feature.Type) -> Feature {
    for feature in features where type(of: feature) == kind {
      return unsafeDowncast(feature, to: kind)
    }
    preconditionFailure("this server lacks \(kind)")
  }
}
