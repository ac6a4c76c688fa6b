/// Finds the source of a key, in the order of AWS's SDK for Python. Reads files, and makes no request.
///
/// The first source that is configured is the only one used. If it is invalid or unsupported, a later one would
/// act under another identity than the operator has chosen.
struct KeyChain {
  private static let maxRoles: Int = 8
  private static let stsTimeoutSeconds: Int = 15

  private let options: S3Options
  private let variables: AWSVariables
  /// The file of credentials, then that of the configuration. None if the key is in a key file or the variables.
  private var files: [ProfileFile] = []

  private var namedProfile: String? { variables["AWS_PROFILE"] ?? variables["AWS_DEFAULT_PROFILE"] }
  private var profile: String { namedProfile ?? "default" }
  private var places: String {
    files.isEmpty ? "~/.aws" : files.map(\.path).joined(separator: " or ")
  }

  /// Whether the operator has asked for AWS's FIPS endpoints.
  var wantsFIPS: Bool { variables.isOn("use_fips_endpoint", in: settings(of: profile)) }

  init(_ options: S3Options) throws(S3SettingError) {
    self.options = options
    variables = AWSVariables(all: options.variables)
    guard options.credentials == nil, variables["AWS_ACCESS_KEY_ID"] == nil else { return }
    let named: [(String, ProfileFile.Kind)] = [
      (variables["AWS_SHARED_CREDENTIALS_FILE"] ?? "~/.aws/credentials", .credentials),
      (variables["AWS_CONFIG_FILE"] ?? "~/.aws/config", .config),
    ]
    for (text, kind) in named {
      if let path: String = variables.path(text) { files.append(try ProfileFile(path, kind)) }
    }
  }

  func source() throws(S3SettingError) -> any KeySource {
    if let key = try VariablesKey(variables) { return key }
    if namedProfile != nil { try requireProfile(profile) }
    if let key: any KeySource = try source(of: profile, after: []) { return key }
    if let key = try ContainerKey(variables) { return key }
    if options.usesInstanceRole { return try instance() }
    throw S3SettingError(
      "there is no key in AWS_ACCESS_KEY_ID, none in the profile \(profile) of \(places), no web identity and no "
        + "container endpoint; name a file in bucket.credentials, or on EC2 set bucket.instanceRole to on"
    )
  }

  private func settings(of name: String) -> [String: String] {
    files.reduce([:]) { $0.merging($1.profiles[name] ?? [:]) { first, _ in first } }
  }

  private func requireProfile(_ name: String) throws(S3SettingError) {
    guard !files.contains(where: { $0.profiles[name] != nil }) else { return }
    throw S3SettingError(
      "there is no profile \(name) in \(places); its heading is [\(name)] among credentials, and [profile \(name)] in a config file"
    )
  }

  /// - Parameter earlier: the profiles whose roles need this one's key.
  private func source(of name: String, after earlier: [String]) throws(S3SettingError)
    -> (any KeySource)?
  {
    let values: [String: String] = settings(of: name)
    // A source profile's own key wins over its role, so a profile can be its own source.
    let usesOwnKey: Bool = !earlier.isEmpty && values["aws_access_key_id"] != nil
    if let role: String = values["role_arn"], values["web_identity_token_file"] == nil, !usesOwnKey
    {
      try refuse(["mfa_serial"], in: name)
      var parameters: [String: String] = [:]
      parameters["RoleSessionName"] = values["role_session_name"]
      parameters["ExternalId"] = values["external_id"]
      parameters["DurationSeconds"] = values["duration_seconds"]
      return try assume(role, .key(proof(for: name, after: earlier)), parameters)
    }
    let overrides: AWSVariables = earlier.isEmpty ? variables : AWSVariables(all: [:])
    if let file = overrides["AWS_WEB_IDENTITY_TOKEN_FILE"] ?? values["web_identity_token_file"] {
      guard let role: String = overrides["AWS_ROLE_ARN"] ?? values["role_arn"] else {
        throw S3SettingError("a web identity needs AWS_ROLE_ARN, or role_arn in its profile")
      }
      let session: String? = overrides["AWS_ROLE_SESSION_NAME"] ?? values["role_session_name"]
      return try assume(role, .tokenFile(file), session.map { ["RoleSessionName": $0] } ?? [:])
    }
    try refuse(["sso_account_id", "sso_role_name"], in: name)
    for file in files where file.kind == .credentials {
      if let key = try ProfileKey(name, in: file) { return key }
    }
    try refuse(["login_session", "credential_process"], in: name)
    for file in files where file.kind == .config {
      if let key = try ProfileKey(name, in: file) { return key }
    }
    try refuse(["sso_session", "sso_start_url"], in: name)
    return nil
  }

  private func refuse(_ unsupported: [String], in name: String) throws(S3SettingError) {
    let values: [String: String] = settings(of: name)
    guard let setting: String = unsupported.first(where: { values[$0] != nil }) else { return }
    throw S3SettingError(
      "the profile \(name) has \(setting), which distlog does not support; choose another with AWS_PROFILE, "
        + "or write a key into the file of bucket.credentials")
  }

  /// The key with which the role of a profile is assumed.
  private func proof(for name: String, after earlier: [String]) throws(S3SettingError)
    -> any KeySource
  {
    let values: [String: String] = settings(of: name)
    let found: (any KeySource)?
    switch (values["source_profile"], values["credential_source"]?.lowercased()) {
    case (let next?, nil):
      guard !earlier.contains(name), earlier.count < Self.maxRoles else {
        throw S3SettingError(
          "the source_profile of \(name) leads in a circle, or through more than \(Self.maxRoles) roles"
        )
      }
      try requireProfile(next)
      found = try source(of: next, after: earlier + [name])
    // A key in the variables would have won over the profile.
    case (nil, "environment"): found = nil
    case (nil, "ecscontainer"): found = try ContainerKey(variables)
    case (nil, "ec2instancemetadata"): found = try instance()
    default:
      throw S3SettingError(
        "the profile \(name) has role_arn, so it needs either source_profile, or credential_source with "
          + "Environment, EcsContainer or Ec2InstanceMetadata")
    }
    guard let found else { throw S3SettingError("the source of the profile \(name) has no key") }
    return found
  }

  private func instance() throws(S3SettingError) -> InstanceKey {
    guard options.usesInstanceRole else {
      throw S3SettingError("the profile needs the instance's role: set bucket.instanceRole to on")
    }
    return try InstanceKey(variables, profile: settings(of: profile))
  }

  private func assume(_ role: String, _ proof: RoleKey.Proof, _ parameters: [String: String])
    throws(S3SettingError) -> RoleKey
  {
    let values: [String: String] = settings(of: profile)
    let region: String =
      variables["AWS_REGION"] ?? variables["AWS_DEFAULT_REGION"] ?? values["region"]
      ?? options.region
    guard region.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_".contains($0)) })
    else { throw S3SettingError("AWS_REGION must be a name such as eu-west-1") }
    // The SDKs also take names such as us-east-1-fips and aws-global for a region.
    let plain: String = region.replacing(/^fips-|-fips$/, with: "")
    let signed: String = plain == "aws-global" ? "us-east-1" : plain
    let host: String = AWSPartition.hostOfSTS(
      in: signed, usesFIPS: wantsFIPS || plain != region,
      usesDualStack: variables.isOn("use_dualstack_endpoint", in: values))
    let named: String? = try namedSTS(values)
    let endpoint = try Endpoint(named ?? "https://" + host, from: "AWS_ENDPOINT_URL_STS")
    var route: Route = options.route
    route.timeoutSeconds = Self.stsTimeoutSeconds
    // MinIO and Ceph are their own STS.
    if endpoint.hostName != options.address.hostName || route.authority == nil {
      route.authority = variables["AWS_CA_BUNDLE"] ?? values["ca_bundle"]
      route.trustAdvice = "check AWS_CA_BUNDLE"
    }
    return RoleKey(
      role: role, proof: proof,
      parameters: parameters.merging(["RoleSessionName": "distlog"]) { given, _ in given },
      endpoint: endpoint, region: signed, route: route)
  }

  /// The URL that a variable or the profile with these settings gives STS.
  private func namedSTS(_ values: [String: String]) throws(S3SettingError) -> String? {
    if variables.isOn("ignore_configured_endpoint_urls", in: values) { return nil }
    if let url: String = variables["AWS_ENDPOINT_URL_STS"] ?? variables["AWS_ENDPOINT_URL"] {
      return url
    }
    guard let name: String = values["services"] else { return values["endpoint_url"] }
    guard let services: [String: String] = files.compactMap({ $0.services[name] }).first else {
      throw S3SettingError(
        "there is no [services \(name)] in \(places), which the profile \(profile) names; add it, or set AWS_ENDPOINT_URL_STS"
      )
    }
    return services["sts.endpoint_url"] ?? values["endpoint_url"]
  }
}
