internal import Foundation

/// Splits the text of a `ProfileFile` into sections and settings.
struct ProfileParser {
  enum Section: Hashable {
    case profile(String)
    case services(String)
    /// `[DEFAULT]`, whose settings all other sections inherit.
    case defaults
  }

  enum Style {
    /// As Python's configparser and botocore: a line that is indented further than a setting continues its value, and
    /// the later of `[default]` and `[profile default]` replaces the other.
    case sdk
    /// Indents count only below a setting without a value, such as `s3 =`. Sections of the same profile add up.
    case byHand
  }

  /// The settings of each section, by name in lower case. A nested one has a name such as `s3.endpoint_url`.
  typealias Sections = [Section: [String: String]]

  private(set) var sections: Sections = [:]
  private let kind: ProfileFile.Kind
  private let style: Style
  /// Nil in a section of another kind.
  private var section: Section? = .profile("default")
  private var headings: [Section: String] = [:]
  /// The setting that indented lines belong to.
  private var parent: (name: String, indent: Int, isEmpty: Bool)?

  init(_ text: String, _ kind: ProfileFile.Kind, _ style: Style) throws(S3SettingError) {
    (self.kind, self.style) = (kind, style)
    let lines: [Substring] = text.split(omittingEmptySubsequences: false) {
      $0 == "\n" || $0 == "\r\n" || $0 == "\r"
    }
    for (index, whole) in lines.enumerated() {
      let line: Substring = whole.drop(while: \.isWhitespace)
      guard let first: Character = line.first, !"#;".contains(first) else { continue }
      do {
        try read(line, indent: whole.count - line.count)
      } catch {
        throw S3SettingError("line \(index + 1): \(error)")
      }
    }
  }

  private mutating func read(_ line: Substring, indent: Int) throws(S3SettingError) {
    if let parent, indent > parent.indent, parent.isEmpty || style == .sdk {
      guard let section else { return }
      if !parent.isEmpty {
        sections[section, default: [:]][parent.name, default: ""] += "\n" + line
      } else if let (name, value) = Self.setting(in: line) {
        sections[section, default: [:]]["\(parent.name).\(name)"] = value
      }
      return
    }
    parent = nil
    if let heading: String = Self.heading(in: line) { return begin(heading) }
    guard let (name, value) = Self.setting(in: line) else {
      throw S3SettingError("expected [profile] or name = value")
    }
    parent = (name, indent, value.isEmpty)
    guard let section else { return }
    let earlier: String = sections[section]?[name] ?? ""
    guard earlier.isEmpty || value.isEmpty || earlier == value else {
      if case .services = section { return }
      throw S3SettingError("its profile has this setting already")
    }
    sections[section, default: [:]][name] = value.isEmpty ? earlier : value
  }

  private mutating func begin(_ heading: String) {
    section = section(of: heading)
    guard let section else { return }
    let isRespelled: Bool = (headings.updateValue(heading, forKey: section) ?? heading) != heading
    if sections[section] == nil || style == .sdk && isRespelled { sections[section] = [:] }
  }

  private func section(of heading: String) -> Section? {
    if heading == "DEFAULT" { return .defaults }
    if kind == .credentials || heading == "default" { return .profile(heading) }
    let word: Substring = heading.prefix { !$0.isWhitespace }
    // The name is a word of the shell.
    let name: String = heading[word.endIndex...].trimmingCharacters(in: .whitespaces)
      .replacing(/'([^']*)'|"([^"]*)"|[“‘]([^”’]*)[”’]|\\(.)/) { match in
        [match.1, match.2, match.3, match.4].compactMap { $0 }.joined()
      }
    return word == "profile" ? .profile(name) : word == "services" ? .services(name) : nil
  }

  /// A name may have brackets, and so may a comment after it.
  private static func heading(in line: Substring) -> String? {
    guard line.first == "[", let last: String.Index = line.lastIndex(of: "]") else { return nil }
    let end: String.Index = line.firstRange(of: /\]\s*[#;]/)?.lowerBound ?? last
    return line[..<end].dropFirst().trimmingCharacters(in: .whitespaces)
  }

  private static func setting(in line: Substring) -> (name: String, value: String)? {
    guard let sign: String.Index = line.firstIndex(where: "=:".contains) else { return nil }
    return (
      line[..<sign].trimmingCharacters(in: .whitespaces).lowercased(),
      S3Credentials.unquoted(line[sign...].dropFirst())
    )
  }
}
