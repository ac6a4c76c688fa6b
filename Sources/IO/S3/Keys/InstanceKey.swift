internal import CommitLog
internal import Foundation

/// The key of an EC2 instance's role, from version 2 of its metadata service.
struct InstanceKey: KeySource {
  private static let rolesPath: String = "latest/meta-data/iam/security-credentials/"
  private static let route = Route(timeoutSeconds: 5)
  /// A token serves one renewal.
  private static let tokenSeconds: Int = 300

  private let endpoint: Endpoint

  var name: String { "the instance's role at \(endpoint.origin)" }

  init(_ variables: AWSVariables, profile: [String: String]) throws(S3SettingError) {
    guard variables["AWS_EC2_METADATA_DISABLED"]?.lowercased() != "true" else {
      throw S3SettingError("bucket.instanceRole is on, but AWS_EC2_METADATA_DISABLED is true")
    }
    let variable: String = "AWS_EC2_METADATA_SERVICE_ENDPOINT"
    let mode: String =
      variables[variable + "_MODE"] ?? profile["ec2_metadata_service_endpoint_mode"] ?? "ipv4"
    let standards: [String: String] = [
      "ipv4": "http://169.254.169.254", "ipv6": "http://[fd00:ec2::254]",
    ]
    guard let standard: String = standards[mode.lowercased()] else {
      throw S3SettingError("\(variable)_MODE must be IPv4 or IPv6")
    }
    endpoint = try Endpoint(
      variables[variable] ?? profile["ec2_metadata_service_endpoint"] ?? standard, from: variable)
  }

  func fetch(_ runtime: S3Runtime) throws(ObjectStoreError) -> IssuedKey {
    let opening = HTTPRequest(
      method: "PUT", url: endpoint.url(below: "latest/api/token"),
      headers: ["x-aws-ec2-metadata-token-ttl-seconds": "\(Self.tokenSeconds)"], route: Self.route)
    let token: String = try ask(opening, runtime, hiding: [], parse: word) {
      $0 == nil
        ? "in a container, the instance's hop limit for metadata must be at least 2"
        : "the instance must offer IMDSv2"
    }
    func get<Value>(_ path: String, parse: (S3Response) throws(ObjectStoreError) -> Value)
      throws(ObjectStoreError) -> Value
    {
      let request = HTTPRequest(
        method: "GET", url: endpoint.url(below: path), headers: ["x-aws-ec2-metadata-token": token],
        route: Self.route)
      return try ask(request, runtime, hiding: [token], parse: parse) {
        $0 == 404 ? "attach a role to the instance" : nil
      }
    }
    let role: String = try get(Self.rolesPath, parse: word)
    return try get(Self.rolesPath + role) { (response: S3Response) throws(ObjectStoreError) in
      try IssuedKey(json: response, now: runtime.now())
    }
  }

  private func word(in response: S3Response) throws(ObjectStoreError) -> String {
    let text = String(decoding: response.body, as: UTF8.self)
      .trimmingCharacters(in: .whitespacesAndNewlines)
    guard S3Credentials.fitsHeader(text) else {
      throw ObjectStoreError(.denied, "its answer is neither a token nor the name of a role")
    }
    return text
  }
}
