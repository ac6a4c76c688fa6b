import ClusterProtocol
import CommitLog

/// A server's newest revocation lists, as the other servers get them.
package struct SharedRevocations: Sendable {
  private let text: [UInt8]
  /// Never 0.
  package let fingerprint: UInt64

  /// - Parameter text: the lists in PEM form.
  package init(_ text: [UInt8]) {
    self.text = text
    fingerprint = UInt64(text.count + 1) << 32 | UInt64(CRC32C.checksum(text))
  }

  /// Whether the server has no `tls.crl`.
  package var isEmpty: Bool { text.isEmpty }

  /// Empty unless the other server asks for the lists, and has not seen them.
  func text(for request: ReportRequest) -> [UInt8] {
    [0, fingerprint].contains(request.seenRevocations) ? [] : text
  }
}
