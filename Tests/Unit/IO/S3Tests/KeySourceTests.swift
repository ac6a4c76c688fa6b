import CommitLog
import Testing

@testable import S3

struct KeySourceTests {
  private let world = FakeWorld()
  private let proxy: String = "http://proxy.example:3128"

  private func source(_ variables: [String: String]) throws -> any KeySource {
    var options: S3Options = try world.options(variables)
    (options.usesInstanceRole, options.proxy, options.authority) = (true, proxy, "/store-ca")
    return try KeyChain(options).source()
  }

  private func webIdentity(_ more: [String: String] = [:]) throws -> any KeySource {
    let file: String = try world.write("token", "first+jwt\n")
    return try source(
      more.merging(["AWS_WEB_IDENTITY_TOKEN_FILE": file, "AWS_ROLE_ARN": "arn:r/a"]) { $1 })
  }

  @Test func `a web identity's token is read for each request, which goes through the proxy`()
    throws
  {
    let source: any KeySource = try webIdentity(["AWS_REGION": "cn-north-1"])
    world.answer(.role("a"), .role("b"))
    let issued: IssuedKey = try source.fetch(world.runtime)
    #expect(issued.credentials == S3Credentials(keyID: "a", secret: "s", token: "t"))
    #expect(issued.lifetime == 3600)
    try world.write("token", "second")
    _ = try source.fetch(world.runtime)
    let form: String =
      "Action=AssumeRoleWithWebIdentity&RoleArn=arn%3Ar%2Fa&RoleSessionName=distlog&Version=2011-06-15"
    #expect(
      world.requests.map(\.text)
        == ["first%2Bjwt", "second"].map {
          "\(form)&WebIdentityToken=\($0)"
        })
    #expect(world.requests[0].url == "https://sts.cn-north-1.amazonaws.com.cn/")
    #expect(
      world.requests[0].route
        == Route(
          trustAdvice: "check AWS_CA_BUNDLE", proxy: Proxy(url: proxy, authority: "/store-ca"),
          timeoutSeconds: 15))
    #expect(world.requests[0].keyID == nil)
  }

  @Test func `a store that is its own STS is trusted by bucket.ca`() throws {
    world.answer(.role("a"))
    _ = try webIdentity(["AWS_ENDPOINT_URL_STS": "https://store.example"]).fetch(world.runtime)
    #expect(world.requests.map(\.route.authority) == ["/store-ca"])
  }

  @Test func `STS is asked again after a transient error, and its refusal shows no token`() throws {
    world.answer(.error(400, "IDPCommunicationError"), .error(403, "AccessDenied", "first+jwt?"))
    let failure = #expect(throws: ObjectStoreError.self) { try webIdentity().fetch(world.runtime) }
    #expect(
      failure
        == ObjectStoreError(
          .denied, "it answers 403 AccessDenied (***?); check the role's name and its trust policy")
    )
  }

  @Test func `each role of a chain is assumed with the key before it`() throws {
    try world.write(
      ".aws/config",
      """
      [default]
      role_arn = outer
      source_profile = inner
      external_id = x
      duration_seconds = 900
      role_session_name = n
      [profile inner]
      role_arn = inner
      credential_source = EcsContainer
      """)
    world.answer(.key("a"), .role("b"), .role("c"))
    let source: any KeySource = try source(["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/key"])
    #expect(try source.fetch(world.runtime).credentials.keyID == "c")
    #expect(world.requests.map(\.keyID) == [nil, "a", "b"])
    #expect(world.requests[2].headers["authorization"]?.contains("/eu-west-1/sts/") == true)
    #expect(
      world.requests[2].text
        == "Action=AssumeRole&DurationSeconds=900&ExternalId=x&RoleArn=outer&RoleSessionName=n&Version=2011-06-15"
    )
  }

  @Test func `a container endpoint gets the token of the file, and no proxy`() throws {
    let source: any KeySource = try source([
      "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/v2/key?id=1",
      "AWS_CONTAINER_AUTHORIZATION_TOKEN": "loses",
      "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": try world.write("token", "Bearer a\n"),
    ])
    world.answer(.key("a"))
    #expect(try source.fetch(world.runtime).credentials.token == "a-token")
    try world.write("token", "a\r\nhost: b")
    #expect(throws: ObjectStoreError.self) { try source.fetch(world.runtime) }
    #expect(world.requests.map(\.url) == ["http://169.254.170.2/v2/key?id=1"])
    #expect(world.requests[0].headers == ["authorization": "Bearer a"])
    #expect(world.requests[0].route == Route(trustAdvice: "check AWS_CA_BUNDLE", timeoutSeconds: 5))
  }

  @Test func `an instance is asked with a session token, and without a proxy`() throws {
    world.answer(.ok("session"), .ok("the-role\n"), .key("a"))
    #expect(try source([:]).fetch(world.runtime).credentials.keyID == "a")
    let roles: String = "GET http://169.254.169.254/latest/meta-data/iam/security-credentials/"
    #expect(
      world.requests.map { "\($0.method) \($0.url)" } == [
        "PUT http://169.254.169.254/latest/api/token", roles, roles + "the-role",
      ])
    #expect(
      world.requests.map { $0.headers["x-aws-ec2-metadata-token"] } == [nil, "session", "session"])
    #expect(world.requests.allSatisfy { $0.route == Route(timeoutSeconds: 5) })
  }

  @Test func `an answer that is empty or cut off is asked for again`() throws {
    world.answer(.ok(), .ok("session"), .ok(), .ok("the-role"), .ok(#"{"Code": "Succ"#), .key("a"))
    #expect(try source([:]).fetch(world.runtime).credentials.keyID == "a")
    world.answer(.ok("<Response><Cred"), .role("b"))
    #expect(try webIdentity().fetch(world.runtime).credentials.keyID == "b")
  }

  /// The hosts are those of botocore 1.43.
  @Test(arguments: [
    ("eu-west-1", "", "sts.eu-west-1.amazonaws.com"),
    ("eusc-de-east-1", "", "sts.eusc-de-east-1.amazonaws.eu"),
    ("us-iso-east-1", "", "sts.us-iso-east-1.c2s.ic.gov"),
    ("us-isob-east-1", "", "sts.us-isob-east-1.sc2s.sgov.gov"),
    ("eu-isoe-west-1", "", "sts.eu-isoe-west-1.cloud.adc-e.uk"),
    ("us-isof-south-1", "", "sts.us-isof-south-1.csp.hci.ic.gov"),
    ("us-east-1", "FIPS", "sts-fips.us-east-1.amazonaws.com"),
    ("us-east-1-fips", "", "sts-fips.us-east-1.amazonaws.com"),
    ("us-gov-west-1", "FIPS", "sts.us-gov-west-1.amazonaws.com"),
    ("us-gov-west-1", "FIPS DUALSTACK", "sts-fips.us-gov-west-1.api.aws"),
    ("cn-north-1", "DUALSTACK", "sts.cn-north-1.api.amazonwebservices.com.cn"),
  ])
  func `STS has the host of its region's partition`(region: String, switches: String, host: String)
    throws
  {
    var variables: [String: String] = ["AWS_REGION": region]
    for name in switches.split(separator: " ") { variables["AWS_USE_\(name)_ENDPOINT"] = "True" }
    #expect(try (webIdentity(variables) as? RoleKey)?.endpoint.host == host)
  }

  @Test func `a profile's services name STS, unless named endpoints are to be ignored`() throws {
    try world.write(
      ".aws/config",
      """
      [default]
      services = own
      endpoint_url = https://all.example
      [services own]
      s3 =
        endpoint_url = https://s3.example
      sts =
        endpoint_url = https://sts.example
      """)
    #expect(try (webIdentity() as? RoleKey)?.endpoint.host == "sts.example")
    let ignoring: any KeySource = try webIdentity(["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "true"])
    #expect((ignoring as? RoleKey)?.endpoint.host == "sts.eu-west-1.amazonaws.com")
  }

  @Test func `a named endpoint of AWS without FIPS gets a warning if FIPS is asked for`() throws {
    try world.write(
      ".aws/config",
      "[default]\nuse_fips_endpoint = true\nrole_arn = r\nweb_identity_token_file = /t")
    func warnings(_ host: String, _ variables: [String: String] = [:]) throws -> [String] {
      let options: S3Options = try world.options(variables, url: "https://\(host)/logs")
      return try S3Store(options, runtime: world.runtime).warnings
    }
    #expect(
      try warnings("s3.us-east-1.amazonaws.com").map { $0.hasSuffix("in bucket.url") } == [true])
    #expect(try warnings("s3.us-east-1.amazonaws.com", ["AWS_USE_FIPS_ENDPOINT": "false"]) == [])
    #expect(try warnings("s3-fips.us-east-1.amazonaws.com") == [])
    #expect(
      try warnings("store.example", ["AWS_ENDPOINT_URL_STS": "https://sts.amazonaws.com"])
        .map { $0.hasSuffix("give STS") } == [true])
  }

  @Test(arguments: ["eusc-de-east-1.amazonaws.eu", "us-iso-east-1.c2s.ic.gov"])
  func `a host names the bucket in each partition`(rest: String) throws {
    #expect(try S3Address("https://logs.s3.\(rest)/prod", style: .automatic).prefix == "prod/")
    #expect(try S3Address("https://s3.\(rest)/logs/prod", style: .automatic).prefix == "prod/")
  }

  @Test func `an instance without IMDSv2 is not asked by version 1`() throws {
    world.answer(S3Response(status: 405))
    let failure = #expect(throws: ObjectStoreError.self) { try source([:]).fetch(world.runtime) }
    #expect(failure?.description == "it answers 405; the instance must offer IMDSv2")
    #expect(world.methods == ["PUT"])
  }

  @Test(arguments: [
    ("<html>", "its answer has no valid key"),
    (#"{"AccessKeyId": "a\nb", "SecretAccessKey": "s"}"#, "its answer has no valid key"),
    (#"{"Code": "AssumeRoleUnauthorizedAccess"}"#, "it answers AssumeRoleUnauthorizedAccess"),
    (
      #"{"AccessKeyId": "a", "SecretAccessKey": "s", "Expiration": "soon"}"#,
      "its answer has an Expiration that is no time"
    ),
  ])
  func `an answer without a usable key is refused, and not quoted`(body: String, reason: String) {
    #expect(throws: ObjectStoreError(.denied, reason)) { try IssuedKey(json: .ok(body), now: 0) }
  }

  @Test func `a key's lifetime is measured by the clock of its issuer`() throws {
    var response: S3Response = .key("a")
    response.date = FakeWorld.start
    #expect(try IssuedKey(json: response, now: FakeWorld.start + 86_400).lifetime == 3600)
  }
}
