internal import AccessControl
internal import Foundation
internal import LogAPI
internal import TextFile
internal import Yams

/// The settings of a YAML file. Keys are flat (`tls.ca`), nested, or both.
struct ConfigurationFile {
  struct Entry {
    var text: String
    /// The items, if the value is a YAML list.
    var items: [String]?
    /// Whether the value is YAML's null: nothing, `~` or `null`, without quotes.
    var isNull = false
    var line: Int
  }

  let path: String
  let text: String
  /// By dotted key.
  private(set) var entries: [String: Entry] = [:]
  private(set) var mistakes: [String] = []

  init(_ path: String) throws(ConfigurationError) {
    let text: String
    do { text = try TextFile.read(path) } catch {
      throw ConfigurationError("\(path): the configuration file \(error)")
    }
    try self.init(path, text: text)
  }

  init(_ path: String, text: String) throws(ConfigurationError) {
    self.path = path
    self.text = text
    let node: Node?
    do {
      node = try Yams.compose(yaml: text)
    } catch YamlError.duplicatedKeysInMapping(let keys, _) {
      throw ConfigurationError("\(path)\(Self.repetition(of: keys.first ?? "", in: text))")
    } catch YamlError.scanner(_, let problem, let mark, _) {
      throw Self.invalid(problem, path, line: mark.line, of: text)
    } catch YamlError.parser(_, let problem, let mark, _) {
      throw Self.invalid(problem, path, line: mark.line, of: text)
    } catch {
      throw ConfigurationError("\(path): not valid YAML: \(error)")
    }
    if let node { try add(node, key: "", line: node.mark?.line ?? 1) }
  }

  private static func invalid(
    _ problem: String, _ path: String, line number: Int, of text: String
  ) -> ConfigurationError {
    let line = TypedText.lines(text).dropFirst(max(0, number - 1)).first ?? ""
    var hint = ""
    // The parser often stumbles only in a later line.
    if let index = TypedText.lines(text).firstIndex(where: { $0.contains(":\u{A0}") }) {
      hint = "; line \(index + 1) has a no-break space after its colon"
    }
    if line.contains("]:") { hint = "; an IPv6 address needs quotes, as in \"[::1]:8400\"" }
    if line.prefix(while: \.isWhitespace).contains("\t") { hint = "; indent with spaces, not tabs" }
    return ConfigurationError("\(path):\(number): not valid YAML: \(problem)\(hint)")
  }

  /// The end of an error message about a key that the file sets twice.
  private static func repetition(of key: String, in text: String) -> String {
    let lines = TypedText.lines(text).enumerated()
      .filter { $0.element.drop { $0 == " " }.hasPrefix(key + ":") }.map { $0.offset + 1 }
    guard let first = lines.first, let last = lines.last, first < last else {
      return ": \(key) is set twice"
    }
    return ":\(last): \(key) is set twice, first in line \(first)"
  }

  private mutating func add(_ node: Node, key: String, line: Int) throws(ConfigurationError) {
    let place = "\(path):\(line)"
    if case .mapping(let mapping) = node {
      for (inner, value) in mapping {
        guard let name = inner.scalar?.string else {
          throw ConfigurationError("\(place): a key must be text, not a list or a map")
        }
        try add(value, key: key.isEmpty ? name : "\(key).\(name)", line: inner.mark?.line ?? line)
      }
      return
    }
    if key.isEmpty || Setting.isGroup(key) {
      // A group such as "tls" without settings, for example because all of them are commented out.
      if Self.isNull(node) || node.scalar?.string == "" { return }
      if key.isEmpty { throw ConfigurationError("\(place): expected lines such as node.id: a") }
    }
    if let removed = Setting.removed.first(where: { $0.key == key }) {
      throw ConfigurationError("\(place): \(key) \(removed.help)")
    }
    guard let setting = Setting.named(key) else {
      let nearest = Nearest.name(to: key, among: Setting.all.map(\.key))
      let hint = nearest.map { "did you mean \($0)?" } ?? "`distlogd check` lists all keys"
      throw ConfigurationError("\(place): unknown key \(key); \(hint)")
    }
    var entry = Entry(text: node.scalar?.string ?? "", isNull: Self.isNull(node), line: line)
    if node.scalar == nil {
      guard setting.isList, case .sequence(let list) = node else {
        throw ConfigurationError("\(place): \(key) must be one value, not a list")
      }
      guard list.allSatisfy({ $0.scalar != nil }) else {
        throw ConfigurationError("\(place): each item of \(key) must be one value; try quotes")
      }
      let items = list.compactMap { Self.isNull($0) ? nil : $0.scalar?.string }
      (entry.text, entry.items) = (items.joined(separator: ","), items)
    }
    if let earlier = entries.updateValue(entry, forKey: key), earlier.text != entry.text {
      mistakes.append("\(place): \(key) is set twice, first in line \(earlier.line)")
    }
  }

  private static func isNull(_ node: Node) -> Bool {
    node.scalar.flatMap { NSNull.construct(from: $0) } != nil
  }
}
