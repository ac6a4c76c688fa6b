import ReplicaRunner
import Logging
import RPC
import Serving
import Settings
import TLS

extension SpanExporter {
  /// Nil if tracing is off.
  init?(_ configuration: AgentConfiguration, _ certificates: Certificates, _ logger: Logger) {
    guard let address = configuration.collector?.address else { return nil }
    var collector = RPCChannelConfiguration(
      host: address.host, port: address.port, tls: certificates.collector)
    collector.userAgent = "distlogd/\(configuration.version)"
    self.init(
      Tracer(ratio: configuration.traceRatio), to: collector,
      resource: [
        ("service.name", "distlog"), ("service.instance.id", configuration.nodeID),
        ("service.version", configuration.version),
      ], logger)
  }
}
