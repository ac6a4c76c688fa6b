/// How a store is reached, and where its key comes from.
package struct S3Options: Sendable {
  package var address: S3Address
  package var region: String
  package var dialect: S3Dialect
  /// A PEM file that replaces the system's CAs for the store, and adds to them for the proxy.
  package var authority: String?
  /// The URL of an HTTP proxy for the store and for STS.
  package var proxy: String?
  /// A file with the key, in AWS's format. Without one, the key is found as AWS's SDKs find it.
  package var credentials: String?
  /// The environment's `AWS_*` and `HOME`.
  package var variables: [String: String] = [:]
  /// Whether the metadata service of an EC2 instance may be asked for a key.
  package var usesInstanceRole: Bool = false

  package init(_ address: S3Address, region: String) {
    self.address = address
    self.region = region
    dialect = address.hostName.hasSuffix(".googleapis.com") ? .google : .aws
  }

  /// The route to the store.
  var route: Route {
    let proxy: Proxy? = proxy.map { Proxy(url: $0, authority: authority) }
    let advice: String =
      proxy?.usesTLS == true && authority != nil
      ? "bucket.ca needs the store's CA beside the proxy's, also a public one; check the host in bucket.url, too"
      : "check bucket.ca and the host in bucket.url"
    return Route(authority: authority, trustAdvice: advice, proxy: proxy)
  }
}
