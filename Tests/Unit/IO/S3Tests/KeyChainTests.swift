import CommitLog
import Foundation
import Testing

@testable import S3

struct KeyChainTests {
  private let world = FakeWorld()

  private func key(_ keyID: String) -> String {
    "aws_access_key_id = \(keyID)\naws_secret_access_key = \(keyID)-secret\n"
  }

  private func source(_ variables: [String: String] = [:], instance: Bool = false) throws
    -> any KeySource
  {
    var options: S3Options = try world.options(variables)
    options.usesInstanceRole = instance
    return try KeyChain(options).source()
  }

  private func keyID(_ variables: [String: String] = [:]) throws -> String {
    try source(variables).fetch(world.runtime).credentials.keyID
  }

  private func refusal(_ variables: [String: String] = [:], instance: Bool = false) -> String {
    #expect(throws: S3SettingError.self) { try source(variables, instance: instance) }?.description
      ?? ""
  }

  @Test func `each source wins over those after it in the order of the SDKs`() throws {
    var variables: [String: String] = ["AWS_ACCESS_KEY_ID": "", "AWS_PROFILE": ""]
    func first() throws -> String { try source(variables, instance: true).name }
    #expect(try first() == "the instance's role at http://169.254.169.254")
    variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://localhost:1/key"
    #expect(try first() == "the container endpoint http://localhost:1")
    variables["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"] = "/v2/credentials/id"
    #expect(try first() == "the container endpoint http://169.254.170.2")
    let config: String = try world.write(".aws/config", "[default]\n" + key("a"))
    #expect(try first() == "the profile default in \(config)")
    let credentials: String = try world.write(".aws/credentials", "[default]\n" + key("b"))
    #expect(try first() == "the profile default in \(credentials)")
    (variables["AWS_WEB_IDENTITY_TOKEN_FILE"], variables["AWS_ROLE_ARN"]) = ("/token", "web")
    #expect(try first().hasSuffix("sts.eu-west-1.amazonaws.com (role web, web identity /token)"))
    try world.write(".aws/config", "[default]\nrole_arn = r\nsource_profile = default\n")
    #expect(try first().hasSuffix("(role r, by the profile default in \(credentials))"))
    (variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"]) = ("c", "d")
    #expect(try first() == "the variable AWS_ACCESS_KEY_ID")
    var options: S3Options = try world.options(variables)
    options.credentials = credentials
    #expect(try S3Store(options, runtime: world.runtime).keyOrigin == "in bucket.credentials")
    #expect(world.requests.isEmpty)
  }

  @Test func `the instance is asked only if the configuration says so`() throws {
    let variables: [String: String] = ["AWS_EC2_METADATA_SERVICE_ENDPOINT": "http://127.0.0.1:1"]
    #expect(refusal(variables).contains("set bucket.instanceRole to on"))
    #expect(refusal(["AWS_EC2_METADATA_DISABLED": "True"], instance: true).contains("DISABLED"))
    #expect(
      try source(["AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE": "IPv6"], instance: true).name
        .hasSuffix("http://[fd00:ec2::254]"))
    try world.write(
      ".aws/config", "[default]\nrole_arn = r\ncredential_source = Ec2InstanceMetadata\n")
    #expect(refusal(variables).contains("needs the instance's role"))
    #expect(try source(variables, instance: true).name.contains("role at http://127.0.0.1:1"))
  }

  @Test func `variables name the profile and its files`() throws {
    let path: String = try world.write("keys", "[default]\n\(key("a"))[Backup]\n\(key("b"))")
    try world.write("config", "[c]\n\(key("x"))[profile \"d e\"]\n\(key("d"))")
    var variables: [String: String] = [
      "AWS_SHARED_CREDENTIALS_FILE": path, "AWS_CONFIG_FILE": "~/config",
    ]
    #expect(try keyID(variables) == "a")
    for (profile, expected) in [("Backup", "b"), ("d e", "d")] {
      variables["AWS_PROFILE"] = profile
      #expect(try keyID(variables) == expected)
    }
    for profile in ["backup", "c"] {
      variables["AWS_PROFILE"] = profile
      #expect(refusal(variables).hasPrefix("there is no profile \(profile) in \(path)"))
    }
  }

  @Test func `a profile may have comments, indents, nested settings and the line ends of Windows`()
    throws
  {
    let lines: [String] = [
      "\u{FEFF}# keys", "[sso-session a]", "sso_start_url = x", "[ default ] ; mine", "  s3 =",
      "    aws_access_key_id = nested", "", "  AWS_ACCESS_KEY_ID: a # new",
      "  aws_secret_access_key='b=c'",
    ]
    try world.write(".aws/config", lines.joined(separator: "\r\n"))
    #expect(
      try source().fetch(world.runtime).credentials
        == S3Credentials(keyID: "a", secret: "b=c", token: nil))
  }

  /// With the profile `p`, botocore 1.43 finds the key `a` in each.
  @Test(arguments: [
    "[profile other]\ncredential_process = /bin/key\n  --quiet\n\n  # why\n  --json\n[profile p]\nKEY",
    "[profile p]\nnote = it was\n  aws_access_key_id = old\nKEY",
    "[profile p]\nnote = see\n\t[profile other]\nKEY",
    "[DEFAULT]\nKEY[profile p]\nregion = x",
    "[profile p]\nKEY[DEFAULT]\naws_access_key_id = other",
    "# a\u{2028}b\u{0C}c\u{85}d\r[profile p]\rKEY",
    "[profile 'p'\"\"]\nKEY",
    "[profile \\p]\nKEY",
    "[profile p]\nKEY[profile p]q]\naws_access_key_id = other",
    "[profile \"p\"]\naws_access_key_id = old\naws_session_token = old\n[profile p]\nKEY",
  ])
  func `what botocore reads is read`(text: String) throws {
    try world.write(".aws/config", text.replacing("KEY", with: key("a")))
    #expect(
      try source(["AWS_PROFILE": "p"]).fetch(world.runtime).credentials
        == S3Credentials(keyID: "a", secret: "a-secret", token: nil))
  }

  @Test(arguments: [
    "[default]\naws_access_key_id = a\n  aws_secret_access_key = b",
    "[profile other]\nregion = x\n  [default]\nKEY",
    "[default]\nKEY[profile default]\nregion = x",
  ])
  func `stray indents and a profile in two parts do no harm`(text: String) throws {
    try world.write(".aws/config", text.replacing("KEY", with: key("a")))
    #expect(try keyID() == "a")
  }

  @Test func `a folder is no file of profiles`() throws {
    let path: String = try world.write("config", "")
    try Data("[default]\n\(key("a"))".utf8).write(to: URL(filePath: path))
    #expect(
      try keyID(["AWS_SHARED_CREDENTIALS_FILE": world.home, "AWS_CONFIG_FILE": "$HOME/config"])
        == "a")
  }

  @Test(arguments: [
    ("sso_session = s", "has sso_session, which distlog does not support"),
    ("sso_role_name = r\naws_access_key_id = a\naws_secret_access_key = b", "has sso_role_name"),
    ("credential_process = /bin/key", "has credential_process"),
    ("login_session = s", "has login_session"),
    ("role_arn = r\nsource_profile = default\nmfa_serial = 1", "has mfa_serial"),
    ("role_arn = r", "needs either source_profile"),
    ("role_arn = r\nsource_profile = other", "there is no profile other"),
    ("role_arn = r\nsource_profile = b\n[profile b]\nregion = x", "has no key"),
    (
      "role_arn = r\nsource_profile = b\n[profile b]\nrole_arn = s\nsource_profile = default",
      "circle"
    ),
    ("web_identity_token_file = /token", "needs AWS_ROLE_ARN"),
    ("web_identity_token_file = /token\nrole_arn = r\nservices = s", "AWS_ENDPOINT_URL_STS"),
    ("aws_access_key_id = a", "needs both"),
    ("aws_access_key_id = a\naws_access_key_id = b", "line 3"),
    ("a-pasted-secret", "line 2: expected"),
  ])
  func `a profile that cannot be used is refused, and no later source takes its place`(
    text: String, reason: String
  ) throws {
    try world.write(".aws/config", "[default]\n" + text)
    let found: String = refusal(["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/key"], instance: true)
    #expect(found.contains(reason))
    #expect(!found.contains("pasted"))
  }

  @Test func `half a key in the variables is refused, and so is a line break within one`() {
    #expect(refusal(["AWS_ACCESS_KEY_ID": "a"]).contains("AWS_SECRET_ACCESS_KEY is not"))
    #expect(refusal(["AWS_ACCESS_KEY_ID": "a\nb", "AWS_SECRET_ACCESS_KEY": "c"]).contains("blank"))
  }

  @Test(arguments: [
    "http://127.0.0.9:80/a", "http://[::1]/a", "http://LOCALHOST/a", "http://169.254.170.23/v1",
    "http://[fd00:ec2::23]/v1", "https://keys.example/a",
  ])
  func `a container endpoint may be local, of ECS or EKS, or have TLS`(url: String) throws {
    #expect(try source(["AWS_CONTAINER_CREDENTIALS_FULL_URI": url]) is ContainerKey)
  }

  @Test(arguments: [
    ("FULL", "http://keys.example/a"), ("FULL", "http://169.254.169.254/a"),
    ("FULL", "http://127.0.0.1.keys.example/"), ("FULL", "http://127.0.0.1@keys.example/"),
    ("FULL", "file:///etc/key"), ("RELATIVE", ".keys.example/a"), ("RELATIVE", "@keys.example/a"),
  ])
  func `any other container endpoint is refused`(kind: String, url: String) {
    let variable: String = "AWS_CONTAINER_CREDENTIALS_\(kind)_URI"
    #expect(refusal([variable: url]).hasPrefix(variable + " must"))
  }
}
