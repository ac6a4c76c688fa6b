internal import Foundation

/// The profiles in `~/.aws/credentials` or `~/.aws/config`.
struct ProfileFile: Sendable {
  enum Kind: Sendable {
    /// Has sections such as `[backup]`.
    case credentials
    /// Has sections such as `[profile backup]`, and others that are no profiles.
    case config
  }

  private static let maxBytes: Int = 4 << 20

  let path: String
  let kind: Kind
  /// The settings of each profile, by name in lower case. None is empty.
  private(set) var profiles: [String: [String: String]] = [:]
  /// The sections such as `[services local]`. Their settings have names such as `sts.endpoint_url`.
  private(set) var services: [String: [String: String]] = [:]

  /// A file that does not exist has no profiles. Nor has /dev/null, or a folder, which Docker mounts in the place of a missing file.
  init(_ path: String, _ kind: Kind) throws(S3SettingError) {
    (self.path, self.kind) = (path, kind)
    var status: stat = .init()
    guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return }
    let sections: ProfileParser.Sections
    do {
      sections = try Self.sections(in: SmallFile.text(at: path, maxBytes: Self.maxBytes), kind)
    } catch {
      throw S3SettingError("\(path) \(error)")
    }
    for (section, own) in sections {
      let values: [String: String] = own.merging(sections[.defaults] ?? [:]) { own, _ in own }
        .filter { !$0.value.isEmpty }
      switch section {
      case .profile(let name): profiles[name] = values
      case .services(let name): services[name] = values
      case .defaults where kind == .credentials: profiles["DEFAULT"] = values
      case .defaults: break
      }
    }
  }

  /// Reads the text as the SDKs do. If it is also valid as written by hand, that reading adds what theirs lacks or garbles.
  private static func sections(in text: String, _ kind: Kind) throws(S3SettingError)
    -> ProfileParser.Sections
  {
    guard let loose = try? ProfileParser(text, kind, .byHand).sections else {
      return try ProfileParser(text, kind, .sdk).sections
    }
    let strict: ProfileParser.Sections = (try? ProfileParser(text, kind, .sdk).sections) ?? [:]
    return strict.merging(loose) { $0.merging($1) { $0.isEmpty || $0.contains("\n") ? $1 : $0 } }
  }
}
