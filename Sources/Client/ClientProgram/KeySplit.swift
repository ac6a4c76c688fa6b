internal import Glibc

/// Splits a record into key and value, for `--key-sep`.
enum KeySplit {
  /// Splits at the first separator. Without one, or with an empty `separator`, the whole record is the value.
  static func split(
    _ record: UnsafeRawBufferPointer, at separator: [UInt8]
  ) -> (key: UnsafeRawBufferPointer?, value: UnsafeRawBufferPointer) {
    guard let position = position(of: separator, in: record) else { return (nil, record) }
    return (
      UnsafeRawBufferPointer(rebasing: record[..<position]),
      UnsafeRawBufferPointer(rebasing: record[(position + separator.count)...])
    )
  }

  /// A record of a text file without what its editor has added: a byte order mark, which files that were joined have in
  /// later records, too, and the carriage return at the end of a line.
  ///
  /// - Parameter isFirst: whether the record begins its input, and so shows how that was saved.
  static func text(
    of record: UnsafeRawBufferPointer, _ framing: Framing, isFirst: Bool
  ) throws(ProgramFailure) -> UnsafeRawBufferPointer {
    guard framing != .length else { return record }
    var (start, end): (Int, Int) = (0, record.count)
    if end >= 3, record[0] == 0xEF, record[1] == 0xBB, record[2] == 0xBF { start = 3 }
    if framing == .lines, end > start, record[end - 1] == 0x0D { end -= 1 }
    let text = UnsafeRawBufferPointer(rebasing: record[start..<end])
    guard isFirst else { return text }
    if framing == .lines, text.contains(0x0D) {
      throw ProgramFailure(
        .localIO, code: .badInput, "a carriage return is inside the line",
        hint: "if it ends the lines, use `tr '\\r' '\\n'`; if values have it, use --frame nul")
    }
    return text
  }

  /// In CSV, quotes are no part of a key, and may enclose the separator.
  static func refuseQuotedField(
    in text: UnsafeRawBufferPointer, _ framing: Framing, at separator: [UInt8]
  )
    throws(ProgramFailure)
  {
    guard text.first == UInt8(ascii: "\""), framing == .lines, separator.count == 1,
      ",;\t".utf8.contains(separator[0])
    else { return }
    throw ProgramFailure(
      .localIO, code: .badInput, "the key begins with a quote, but --key-sep does not read CSV",
      hint:
        "export without quotes, or convert to --frame json; if quotes belong to the keys, pipe through `tr '\\n' '\\0'` into --frame nul"
    )
  }

  private static func position(
    of separator: [UInt8], in record: UnsafeRawBufferPointer
  ) -> Int? {
    guard let first = separator.first, let base = record.baseAddress else { return nil }
    var start = 0
    while record.count - start >= separator.count {
      // Number of positions at which the whole separator still fits.
      let places = record.count - start - separator.count + 1
      guard let found = memchr(base + start, Int32(first), places) else { return nil }
      let position = UnsafeRawPointer(found) - base
      if memcmp(found, separator, separator.count) == 0 { return position }
      start = position + 1
    }
    return nil
  }
}

extension RecordFormat {
  /// The bytes of a text with the backslash escapes of a format, in which a percent sign is plain text.
  package static func unescaped(_ text: String) throws(Unreadable) -> [UInt8] {
    guard case .text(let bytes)? = try Self(text.replacing("%", with: "%%")).parts.first else {
      return []
    }
    return bytes
  }
}
