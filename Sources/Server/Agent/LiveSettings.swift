package import Settings

/// The settings of a running server. Those that name files to reload can change; the others stay as they were at the start.
package struct LiveSettings: Sendable {
  /// What is reloaded as a whole.
  enum Part: String, CaseIterable {
    case settings
    case certificates
    case rules = "access rules"
    case tokenKeys = "keys for access tokens"

    var keys: [String] {
      switch self {
      case .settings: ["tls.reload"]
      case .certificates:
        [
          "tls.cert", "tls.key", "tls.ca", "tls.crl", "tls.partialChain", "external.cert",
          "external.key", "external.hosts",
        ]
      case .rules: ["acl.policy"]
      case .tokenKeys: ["auth.jwt.jwks", "auth.jwt.ca", "auth.jwt.issuer", "auth.jwt.audience"]
      }
    }
  }

  /// The configuration file; nil if there is none.
  let file: String?
  private(set) var configuration: AgentConfiguration
  private let read: @Sendable () throws -> SettingValues
  /// The text of each setting that is in force, by key.
  private var inForce: [String: String]
  private var latest: SettingValues
  /// What the file alone said at the start.
  private let firstInFile: SettingValues

  /// - Parameters:
  ///   - values: those from which `configuration` was made.
  ///   - read: reads them again from flags, environment and `file`.
  package init(
    _ configuration: AgentConfiguration, _ values: SettingValues, file: String?,
    read: @escaping @Sendable () throws -> SettingValues
  ) throws {
    self.configuration = configuration
    self.file = file
    self.read = read
    latest = values
    inForce = Dictionary(uniqueKeysWithValues: Setting.all.map { ($0.key, values[$0.key].text) })
    firstInFile = try SettingValues(flags: [:], environment: [:], file: file)
  }

  /// The keys whose values were changed, and cannot be reloaded.
  var needingRestart: [String] {
    let reloadable = Part.allCases.flatMap(\.keys)
    return Setting.all.map(\.key).filter { !reloadable.contains($0) && isChanged($0) }
  }

  /// Reads the settings again. Returns those that were changed in the file, but that a flag or variable overrides.
  mutating func reread() throws -> [String] {
    let values = try read()
    let inFile = try SettingValues(flags: [:], environment: [:], file: file)
    let new = try AgentConfiguration(values)
    latest = values
    configuration.warnings = new.warnings
    configuration.reload = new.reload
    configuration.certificate = new.certificate
    configuration.key = new.key
    configuration.authority = new.authority
    configuration.revocations = new.revocations
    configuration.allowsPartialChain = new.allowsPartialChain
    configuration.external = new.external
    configuration.policy = new.policy
    configuration.tokenKeys = new.tokenKeys
    configuration.tokenKeysAuthority = new.tokenKeysAuthority
    configuration.tokenIssuer = new.tokenIssuer
    configuration.tokenAudience = new.tokenAudience
    return Setting.all.map(\.key)
      .filter { inFile[$0].text != firstInFile[$0].text && inFile[$0].text != values[$0].text }
      .map { "\($0) (\(values[$0].origin))" }
  }

  /// Notes that a part was reloaded with `configuration`. Returns the keys that have a new value by that.
  mutating func applied(_ part: Part) -> [String] {
    let changed = part.keys.filter(isChanged)
    for key in changed { inForce[key] = latest[key].text }
    return changed
  }

  func isChanged(_ key: String) -> Bool { inForce[key] != latest[key].text }
}
