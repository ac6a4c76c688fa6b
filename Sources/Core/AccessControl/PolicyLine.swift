/// Parser for one line of a policy file.
struct PolicyLine {
  enum Meaning {
    case nothing
    case rule(PolicyRule)
    case membership(PolicyMembership)
  }

  private let bytes: ArraySlice<UInt8>
  private let number: Int
  private let file: String

  init(_ bytes: ArraySlice<UInt8>, number: Int, file: String) {
    self.bytes = bytes.last == UInt8(ascii: "\r") ? bytes.dropLast() : bytes
    self.number = number
    self.file = file
  }

  func parse() throws(PolicyError) -> Meaning {
    guard let first = bytes.first(where: { !isBlank($0) }), first != UInt8(ascii: "#") else {
      return .nothing
    }
    var columns = try splitColumns()
    // A spreadsheet pads all rows to the same number of columns, and may put a comment in quotes.
    if columns.allSatisfy(\.isEmpty) || columns[0].utf8.first == UInt8(ascii: "#") {
      return .nothing
    }
    while columns.count > (columns[0] == "g" ? 3 : 4), columns.last == "" { columns.removeLast() }
    switch columns[0] {
    case "p": return .rule(try rule(columns))
    case "g": return .membership(try membership(columns))
    default:
      throw bad(
        "unknown kind of rule \(quoted(columns[0]))",
        "A line begins with p (a rule) or g (a group membership), in lower case, and commas separate its columns."
      )
    }
  }

  private func rule(_ columns: [String]) throws(PolicyError) -> PolicyRule {
    guard (4...5).contains(columns.count) else {
      throw bad(
        "expected 4 or 5 columns but found \(columns.count)",
        "Write \"p, subject, object, action\"; add \", deny\" to deny the action.")
    }
    let effect = columns.count == 5 ? columns[4] : "allow"
    return PolicyRule(
      subject: try name(columns[1], of: "subject"), object: try object(columns[2], of: columns[3]),
      action: try choice(columns[3], of: "action", among: Action.allCases),
      effect: try choice(effect, of: "effect", among: PolicyRule.Effect.allCases), line: number)
  }

  private func membership(_ columns: [String]) throws(PolicyError) -> PolicyMembership {
    guard columns.count == 3 else {
      throw bad("expected 3 columns but found \(columns.count)", "Write \"g, member, group\".")
    }
    return PolicyMembership(
      member: try name(columns[1], of: "member"), group: try name(columns[2], of: "group"),
      line: number)
  }

  // MARK: - Columns

  private func name(_ text: String, of what: String) throws(PolicyError) -> String {
    guard !text.isEmpty else {
      throw bad(
        "an empty \(what)",
        "Write the \(what)'s name. For a user, it is the common name in the certificate.")
    }
    guard text != "*" else {
      throw bad(
        "* as \(what)", "Only an object may be a star. Name the \(what), or define a group.")
    }
    return text
  }

  private func object(_ text: String, of action: String) throws(PolicyError) -> ObjectPattern {
    do {
      return try ObjectPattern(text, isEscaped: Action(exactly: action)?.hasEscapedObject == true)
    } catch {
      throw bad(error.reason, error.remedy)
    }
  }

  private func choice<Choice: RawRepresentable<String>>(
    _ text: String, of what: String, among choices: [Choice]
  ) throws(PolicyError) -> Choice {
    if let choice = choices.first(where: { ExactName($0.rawValue) == ExactName(text) }) {
      return choice
    }
    let names = choices.map(\.rawValue)
    let list = "The \(what)s are \(names.joined(separator: ", "))."
    let nearest = Nearest.name(to: text, among: names).map { "Did you mean \"\($0)\"? " } ?? ""
    guard !text.isEmpty else { throw bad("an empty \(what)", list) }
    let comment = text.utf8.contains(UInt8(ascii: "#")) ? "A comment needs a line of its own. " : ""
    throw bad("unknown \(what) \(quoted(text))", comment + nearest + list)
  }

  // MARK: - Bytes

  private func splitColumns() throws(PolicyError) -> [String] {
    var columns: [String] = []
    var rest = bytes
    repeat {
      rest = rest.drop(while: isBlank)
      if rest.first == UInt8(ascii: "\"") {
        columns.append(try quotedColumn(&rest))
      } else {
        let column = rest.prefix { $0 != UInt8(ascii: ",") }
        rest = rest.dropFirst(column.count)
        columns.append(try text(trimmed(column)))
      }
      guard rest.first == UInt8(ascii: ",") else { break }
      rest = rest.dropFirst()
    } while true
    return columns
  }

  /// Parses a column in double quotes, where "" stands for one quote (RFC 4180).
  private func quotedColumn(_ rest: inout ArraySlice<UInt8>) throws(PolicyError) -> String {
    let quote = UInt8(ascii: "\"")
    var content: [UInt8] = []
    rest = rest.dropFirst()
    while true {
      let run = rest.prefix { $0 != quote }
      content += run
      rest = rest.dropFirst(run.count)
      guard rest.popFirst() == quote else {
        throw bad("a missing closing quote", "Add the closing quote, or remove the opening one.")
      }
      guard rest.first == quote else { break }
      content.append(quote)
      rest = rest.dropFirst()
    }
    rest = rest.drop(while: isBlank)
    guard rest.isEmpty || rest.first == UInt8(ascii: ",") else {
      throw bad("text after a closing quote", "Put the whole column in quotes, or none of it.")
    }
    return try text(content[...])
  }

  private func text(_ column: ArraySlice<UInt8>) throws(PolicyError) -> String {
    let text: String = String(decoding: column, as: UTF8.self)
    guard column.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else {
      throw bad(
        "a control character", "Remove it; commas separate columns, and lines end with LF or CR LF."
      )
    }
    return text
  }

  private func trimmed(_ column: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
    let end = column.lastIndex { !isBlank($0) }.map { $0 + 1 } ?? column.startIndex
    return column[..<end]
  }

  private func isBlank(_ byte: UInt8) -> Bool {
    byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t")
  }

  private func quoted(_ text: String) -> String {
    "\"\(PolicyError.printable(text))\""
  }

  private func bad(_ reason: String, _ remedy: String) -> PolicyError {
    PolicyError(
      file: file, line: number, text: String(decoding: bytes, as: UTF8.self), reason: reason,
      remedy: remedy)
  }
}
