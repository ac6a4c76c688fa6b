/// A group of AWS's regions with domains of its own, as the SDKs list them in partitions.json.
struct AWSPartition: Sendable {
  private static let standard: AWSPartition = .init("", "amazonaws.com", "api.aws")
  private static let others: [AWSPartition] = [
    .init("cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"),
    .init("eusc-", "amazonaws.eu", "api.amazonwebservices.eu"),
    .init("us-iso-", "c2s.ic.gov", "api.aws.ic.gov"),
    .init("us-isob-", "sc2s.sgov.gov", "api.aws.scloud"),
    .init("eu-isoe-", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"),
    .init("us-isof-", "csp.hci.ic.gov", "api.aws.hci.ic.gov"),
  ]

  private let regionPrefix: String
  private let domain: String
  /// The domain of the endpoints that also have IPv6.
  private let dualStackDomain: String

  private init(_ regionPrefix: String, _ domain: String, _ dualStackDomain: String) {
    (self.regionPrefix, self.domain, self.dualStackDomain) = (regionPrefix, domain, dualStackDomain)
  }

  static func anyHas(host: String) -> Bool {
    ([standard] + others).contains { host.hasSuffix("." + $0.domain) }
  }

  static func hostOfSTS(in region: String, usesFIPS: Bool, usesDualStack: Bool) -> String {
    let partition: AWSPartition = others.first { region.hasPrefix($0.regionPrefix) } ?? standard
    // GovCloud's usual endpoints are those for FIPS.
    let hasOwnName: Bool = usesFIPS && (usesDualStack || !region.hasPrefix("us-gov-"))
    let domain: String = usesDualStack ? partition.dualStackDomain : partition.domain
    return "\(hasOwnName ? "sts-fips" : "sts").\(region).\(domain)"
  }
}
