package import ReplicaRunner
package import TLS

/// The settings of the port for Kafka's clients.
package struct KafkaSettings: Sendable {
  /// The servers that serve consumers.
  package enum ReadFrom: String, CaseIterable, Sendable {
    case leader
    case anyServer = "any"
  }

  package var listen: PeerAddress
  /// Its port is 0 if any free port may be used.
  package var advertised: PeerAddress
  package var usesTLS: Bool
  package var clientAuth: TLSContext.ClientAuthentication
  package var connections: Int
  /// For topics that are created without a partition count.
  package var partitions: Int
  package var readFrom: ReadFrom
  package var maxTransactionTimeout: Duration
  /// Of members with `group.protocol=consumer`.
  package var sessionTimeout: Duration
}
