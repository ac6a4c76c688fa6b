package import Raft
package import CommitLog
package import GRPCWire
import Replication

/// Metadata at the start of each stream between servers: the ids of cluster, log, sender and receiver. The receiver
/// refuses a stream for another cluster, log or data folder (docs/internals/raft-rules.md, rules 20 and 41).
package struct PeerHello: Equatable, Sendable {
  package var cluster: UniqueID
  package var log: UniqueID
  package var from: NodeID
  package var to: NodeID
  /// The address at which the sender listens, for a receiver that does not know the members yet. Empty if not sent.
  package var address = ""
  /// The highest feature level that the sender's version supports; 0 for versions before 0.5, which do not send it.
  package var featureLevel = FeatureLevel.current
  /// `RaftCore.incarnation` of the sender.
  package var incarnation: UInt64 = 0
}

extension PeerHello {
  /// For the operators of a cluster in which a server does not support `FeatureLevel.floor`.
  static let upgradeAdvice: String =
    "upgrade all servers at once, or first to version \(FeatureLevel.floorVersion), one at a time"

  package var metadata: [(String, String)] {
    // Versions before 0.5 would accept entries that they cannot apply. They cannot parse this id, and so refuse the stream.
    let receiver: String = "\(UniqueID(to))@\(FeatureLevel.floor)"
    return [
      ("distlog-cluster", "\(cluster)"), ("distlog-log", "\(log)"),
      ("distlog-from", "\(UniqueID(from))"), ("distlog-to", receiver),
      ("distlog-address", address), ("distlog-level", "\(featureLevel)"),
      ("distlog-process", "\(incarnation)"),
    ]
  }

  /// Returns nil if an id is missing or invalid.
  package init?(_ metadata: Metadata) {
    func id(_ name: String) -> UniqueID? { metadata[name].flatMap { UniqueID($0) } }
    let to = metadata["distlog-to"]?.prefix { $0 != "@" }
    guard let cluster = id("distlog-cluster"), let log = id("distlog-log"),
      let from = id("distlog-from"), let to = to.flatMap({ UniqueID(String($0)) })
    else { return nil }
    self.init(
      cluster: cluster, log: log, from: NodeID(from), to: NodeID(to),
      address: metadata["distlog-address"] ?? "",
      featureLevel: metadata["distlog-level"].flatMap { UInt32($0) } ?? 0,
      incarnation: metadata["distlog-process"].flatMap { UInt64($0) } ?? 0)
  }

  /// Returns why a server with this log identity and feature level refuses the stream; nil if it accepts.
  package func refusal(by identity: LogIdentity, featureLevel needed: UInt32 = 0) -> Status? {
    guard cluster == identity.clusterID else {
      return Status(
        reason: .clusterMismatch,
        "this server belongs to cluster \(identity.clusterID), the caller to cluster \(cluster)",
        metadata: [("expected", "\(identity.clusterID)"), ("found", "\(cluster)")])
    }
    guard log == identity.logInstanceID else {
      return Status(
        reason: .logMismatch,
        "this server has log \(identity.logInstanceID), the caller has log \(log)",
        metadata: [("expected", "\(identity.logInstanceID)"), ("found", "\(log)")])
    }
    let own = NodeID(identity.storageID)
    guard to == own else {
      return Status(
        reason: .nodeMismatch,
        "this server has id \(own), the caller expects \(to): a server with a new data folder must be removed from the cluster and added again",
        metadata: [("expected", "\(own)"), ("found", "\(to)")])
    }
    guard from != own else {
      return Status(
        reason: .duplicateNode,
        "the caller has this server's id \(own): was a data folder copied?",
        metadata: [("node", "\(own)")])
    }
    guard featureLevel >= FeatureLevel.floor else {
      return Status(
        reason: .featureLevel, "the caller's version is too old: \(Self.upgradeAdvice)",
        metadata: [("have", "\(featureLevel)"), ("need", "\(FeatureLevel.floor)")])
    }
    guard featureLevel >= needed else {
      return Status(
        reason: .featureLevel,
        "the caller's version is too old for this cluster, which has feature level \(needed)",
        metadata: [("have", "\(featureLevel)"), ("need", "\(needed)")])
    }
    return nil
  }
}
