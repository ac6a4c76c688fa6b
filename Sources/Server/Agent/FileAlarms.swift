import ClusterProtocol
import Foundation
import Ports
import TLS

/// The alarms about a server's certificates and revocation lists.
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
    let lists: [RevocationLists.Expiry] = (certificates.revocations.lists?.expiries ?? []).filter {
      let endsWithOwnCA: Bool =
        $0.issuer == authority?.subject && $0.authorityEnd == authority?.notAfter
        && $0.validity.end >= authority?.notAfter ?? 0
      return $0.validity.endsSoon(at: now) && !endsWithOwnCA
    }
    if let list = lists.min(by: { ($0.validity.end, $0.issuer) < ($1.validity.end, $1.issuer) }) {
      alarms.append(
        ServerAlarm(
          .crlExpires,
          "the revocation list of \(list.issuer) \(end(list.validity)); without it, all clients and servers of that CA "
            + "are refused: put a new list into tls.crl"))
    }
    if let text = certificates.revocations.outdated, !awaitsLists {
      alarms.append(ServerAlarm(.crlOutdated, text))
    }
    return alarms
  }
}
