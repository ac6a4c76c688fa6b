import Foundation
import TLS

extension DevFolder {
  /// Adapts certificates, rules and kcat's settings to how clients reach the servers. Call this after `provide`.
  func adapt(to network: DevNetwork, kafkaPorts: [Int]) throws {
    for node in nodes where try !CertificateFile(certificate(node)).isFor(host: network.host) {
      try certify(node, for: network.host)
    }
    let brokers: [String] = kafkaPorts.map(network.address)
    let kcat: String =
      network.usesTLS
      ? kcatConfiguration(brokers) : "bootstrap.servers=\(brokers.joined(separator: ","))\n"
    try replace(file("kcat.conf"), with: kcat, mode: 0o600)
    if !network.usesTLS { try admitAnonymous() }
  }

  private func certify(_ node: String, for host: String) throws {
    let authority = CertificateMaker.Pair(
      certificate: try String(contentsOfFile: certificate("ca"), encoding: .utf8),
      key: try String(contentsOfFile: key("ca"), encoding: .utf8))
    let pair = try CertificateMaker(authority: authority).make(node, .node, hosts: [host])
    try replace(key(node), with: pair.key, mode: 0o600)
    try replace(certificate(node), with: pair.certificate, mode: 0o644)
  }

  /// Lets clients without credentials use all logs, unless there is a rule about them already.
  private func admitAnonymous() throws {
    let policy = try String(contentsOfFile: file("policy.csv"), encoding: .utf8)
    guard !policy.contains(/(?m)^\s*[pg]\s*,\s*anonymous\s*,/) else { return }
    let rules: [String] = [
      "produce", "consume", "describe", "create", "configure", "truncate", "delete", "cursor",
      "group", "transaction", "work", "cluster.read",
    ].map { "p, anonymous, *, \($0)\n" }
    let comment: String = "\n# The clients of `distlogd dev --plaintext`:\n"
    try replace(file("policy.csv"), with: policy + comment + rules.joined(), mode: 0o644)
  }
}
