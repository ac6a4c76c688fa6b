import AccessGate
import ClusterProtocol
import Foundation
import Ports
import TLS

/// The alarms about a server's certificates and access rules.
enum FileAlarms {
  static func ofExpiry(_ certificates: Certificates) -> [ServerAlarm] {
    let now = Int64(time(nil))
    func end(_ validity: Validity) -> String {
      let date = Date(timeIntervalSince1970: Double(validity.end)).ISO8601Format()
      return "\(validity.end < now ? "expired" : "expires") on \(date)"
    }
    var alarms: [ServerAlarm] = []
    if let own = certificates.rpc.certificate?.validity, own.endsSoon(at: now) {
      alarms.append(
        ServerAlarm(
          "CERTIFICATE_EXPIRES",
          "this server's certificate \(end(own)): replace the files tls.cert and tls.key"))
    }
    let lists = certificates.rpc.revocationLists.filter { $0.value.endsSoon(at: now) }
    if let (issuer, list) = lists.min(by: { ($0.value.end, $0.key) < ($1.value.end, $1.key) }) {
      alarms.append(
        ServerAlarm(
          "CRL_EXPIRES",
          "the revocation list of \(issuer) \(end(list)); without it, all clients and servers of that CA "
            + "are refused: put a new list into tls.crl"))
    }
    return alarms
  }

  static func ofRules(_ gate: AccessGate) -> [ServerAlarm] {
    let mistakes = gate.mistakesInRules
    guard let first = mistakes.first else { return [] }
    let more = mistakes.count > 1 ? " (`distlogd check` shows \(mistakes.count - 1) more)" : ""
    return [ServerAlarm("RULES_INEFFECTIVE", first + more)]
  }
}
