/// The period in which a certificate or revocation list is valid, in seconds since 1970.
package struct Validity: Sendable, Equatable {
  private static let maxWarningSeconds: Int64 = 14 * 86_400

  package let start: Int64
  package let end: Int64

  /// Whether less than a seventh of the lifetime is left, and less than 14 days. Issuers that renew by themselves have
  /// done so by then: cert-manager at a third, Vault its revocation lists at a sixth.
  package func endsSoon(at now: Int64) -> Bool {
    end - now <= min(Self.maxWarningSeconds, max(0, end / 7 - start / 7))
  }
}
