import Settings
import Testing

struct BucketSettingsTests {
  private func values(_ flags: [String: String], _ environment: [String: String] = [:]) throws
    -> SettingValues
  {
    try SettingValues(
      flags: flags.merging(["bucket.url": "https://store.example/logs"]) { given, _ in given },
      environment: environment, file: nil)
  }

  @Test(arguments: [
    ([:], "eu-west-1"), (["bucket.region": "us-east-1"], "us-east-1"),
    (["bucket.credentials": "/key"], "us-east-1"), (["bucket.url": "off"], "us-east-1"),
  ])
  func `AWS_REGION counts only for a bucket without a region and a key file`(
    flags: [String: String], region: String
  ) throws {
    let environment: [String: String] = ["AWS_REGION": "eu-west-1", "AWS_DEFAULT_REGION": "other"]
    #expect(try values(flags, environment)["bucket.region"].text == region)
  }

  @Test(arguments: [
    ("bucket.proxy", "http://user:hunter2@proxy.example:3128"), ("bucket.proxy", "proxy.example"),
    ("bucket.dialect", "azure"), ("bucket.instanceRole", "perhaps"),
  ])
  func `a wrong setting of the bucket is named, and a password is not shown`(
    key: String, text: String
  ) throws {
    let values: SettingValues = try values([key: text])
    let error = try #require(throws: ConfigurationError.self) { try BucketConfiguration(values) }
    #expect(error.description.hasPrefix(key))
    #expect(!(error.description + values[key].text).contains("hunter2"))
  }
}
