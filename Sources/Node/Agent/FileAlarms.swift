import AccessGate
import ClusterProtocol
import Foundation
import Ports
import TLS

/// The alarms about a server's certificates and access rules.
enum FileAlarms {
  /// - Parameter awaitsLists: a newer `tls.crl` may still be on its way to this server.
  static func ofCertificates(_ certificates: Certificates, awaitsLists: Bool = false)
    -> [ServerAlarm]
  {
    let now = Int64(time(nil))
    func end(_ validity: Validity) -> String {
      let date = Date(timeIntervalSince1970: Double(validity.end)).ISO8601Format()
      return "\(validity.end < now ? "expired" : "expires") on \(date)"
    }
    var alarms: [ServerAlarm] = []
    let own: [(name: String, group: String, identity: PeerIdentity?)] = [
      ("certificate", "tls", certificates.rpc.certificate),
      ("external certificate", "external", certificates.rpc.external?.identity),
    ]
    var expiring: [String] = own.compactMap { name, group, identity in
      guard let validity = identity?.validity, validity.endsSoon(at: now) else { return nil }
      return
        "this server's \(name) \(end(validity)): replace the files \(group).cert and \(group).key"
    }
    // New certificates and lists of this CA would not help.
    let authority: PeerIdentity? = certificates.authority.flatMap {
      $0.validity.endsSoon(at: now) ? $0 : nil
    }
    if let authority {
      expiring.append(
        "its CA \(authority.subject) \(end(authority.validity)), and with it all that it has signed: "
          + "change the CA (docs/access.md#certificates)")
    }
    if !expiring.isEmpty {
      alarms.append(ServerAlarm(.certificateExpires, expiring.joined(separator: "; ")))
    }
    let lists = certificates.rpc.revocationLists.filter {
      $0.value.endsSoon(at: now)
        && ($0.key != authority?.subject || $0.value.end < authority?.notAfter ?? 0)
    }
    if let (issuer, list) = lists.min(by: { ($0.value.end, $0.key) < ($1.value.end, $1.key) }) {
      alarms.append(
        ServerAlarm(
          .crlExpires,
          "the revocation list of \(issuer) \(end(list)); without it, all clients and servers of that CA "
            + "are refused: put a new list into tls.crl"))
    }
    if let text = certificates.revocations.outdated, !awaitsLists {
      alarms.append(ServerAlarm(.crlOutdated, text))
    }
    return alarms
  }

  static func ofRules(_ gate: AccessGate) -> [ServerAlarm] {
    let mistakes = gate.mistakesInRules
    guard let first = mistakes.first else { return [] }
    let more = mistakes.count > 1 ? " (`distlogd check` shows \(mistakes.count - 1) more)" : ""
    return [ServerAlarm(.rulesIneffective, first + more)]
  }
}
