internal import CommitLog
internal import LogAPI

/// The key from the endpoint of an ECS task, or of EKS Pod Identity.
struct ContainerKey: KeySource {
  private static let hostOfECS: String = "169.254.170.2"
  private static let hostsOfEKS: [String] = ["169.254.170.23", "fd00:ec2::23"]
  private static let timeoutSeconds: Int = 5

  private let endpoint: Endpoint
  private let variables: AWSVariables

  var name: String { "the container endpoint \(endpoint.origin)" }

  /// Nil without the variables.
  init?(_ variables: AWSVariables) throws(S3SettingError) {
    let relative: String = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"
    let full: String = "AWS_CONTAINER_CREDENTIALS_FULL_URI"
    if let path: String = variables[relative] {
      guard path.hasPrefix("/") else { throw S3SettingError("\(relative) must begin with /") }
      endpoint = try Endpoint("http://" + Self.hostOfECS + path, from: relative)
    } else if let url: String = variables[full] {
      endpoint = try Endpoint(url, from: full)
    } else {
      return nil
    }
    let allowed: [String] = [Self.hostOfECS] + Self.hostsOfEKS
    guard
      endpoint.usesTLS || Loopback.contains(endpoint.hostName)
        || allowed.contains(endpoint.hostName)
    else {
      throw S3SettingError(
        "\(full) must have https://, a loopback address, or one of \(allowed.joined(separator: ", "))"
      )
    }
    self.variables = variables
  }

  func fetch(_ runtime: S3Runtime) throws(ObjectStoreError) -> IssuedKey {
    var authorization: String? = variables["AWS_CONTAINER_AUTHORIZATION_TOKEN"]
    if let path: String = variables["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] {
      authorization = try token(in: path)
    }
    guard authorization?.utf8.allSatisfy({ (32...126).contains($0) }) != false else {
      throw ObjectStoreError(
        .denied, "the authorization token has a line break, or a character that is not ASCII")
    }
    let route = Route(
      authority: variables["AWS_CA_BUNDLE"], trustAdvice: "check AWS_CA_BUNDLE",
      timeoutSeconds: Self.timeoutSeconds)
    var request = HTTPRequest(method: "GET", url: endpoint.url, route: route)
    request.headers["authorization"] = authorization
    return try ask(request, runtime, hiding: authorization.map { [$0] } ?? []) {
      (response: S3Response) throws(ObjectStoreError) in
      try IssuedKey(json: response, now: runtime.now())
    } advice: {
      $0 == 401 || $0 == 403 ? "check the container's role and its authorization token" : nil
    }
  }
}
