/// The identity in a certificate: its names, issuer, serial number and validity period. Names with control characters
/// are omitted, and so is the common name if there are several: two programs could read them differently, so no
/// permission may depend on them.
package struct PeerIdentity: Sendable, Equatable {
  /// The subject's common name (CN); nil if there is none or more than one.
  package var commonName: String?
  package var dnsNames: [String] = []
  package var uriNames: [String] = []
  /// IP addresses as text, such as `127.0.0.1`. IPv6 addresses have all eight groups.
  package var ipAddresses: [String] = []
  /// The subject's distinguished name (RFC 2253).
  package var subject = ""
  /// The issuer's distinguished name (RFC 2253).
  package var issuer = ""
  /// The certificate's serial number, in upper-case hexadecimal.
  package var serialNumber = ""
  /// Start of the validity period, in seconds since 1970.
  package var notBefore: Int64 = 0
  /// End of the validity period, in seconds since 1970.
  package var notAfter = Int64.max
  /// False if the certificate has an extended key usage that excludes servers (RFC 5280 section 4.2.1.12).
  package var mayBeServer: Bool = true

  /// Which name in a certificate the access rules refer to.
  package enum SubjectSource: String, Sendable, CaseIterable {
    case commonName = "cn"
    case uriName = "san-uri"
    case dnsName = "san-dns"
    case distinguishedName = "dn"
  }

  /// The name that access rules refer to; nil if the certificate has no such name, or several.
  package func subject(from source: SubjectSource) -> String? {
    let names = names(from: source)
    return names.count == 1 ? names[0] : nil
  }

  package func names(from source: SubjectSource) -> [String] {
    switch source {
    case .commonName: commonName.map { [$0] } ?? []
    case .uriName: uriNames
    case .dnsName: dnsNames
    case .distinguishedName: subject.isEmpty ? [] : [subject]
    }
  }

  /// Tells the holders of certificates apart in limits and log lines, also if they have only alternative names.
  package var holder: String {
    guard commonName == nil else { return subject }
    return (names(from: .distinguishedName) + uriNames + dnsNames).joined(separator: ",")
  }

  package var validity: Validity { Validity(start: notBefore, end: notAfter) }
}
