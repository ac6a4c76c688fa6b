/// Finds input of `produce --key-sep` whose keys are probably not the intended ones. The records stay as they are.
struct KeyedInputCheck {
  private var hasSeenMark: Bool = false
  private var hasSeenNoKey: Bool = false

  /// Returns each kind of warning once. Files that were joined have byte order marks in later lines, too.
  ///
  /// - Parameters:
  ///   - key: nil if the record has no separator.
  ///   - hasDefault: whether there is a key for such records.
  mutating func warning(for key: UnsafeRawBufferPointer?, hasDefault: Bool) -> String? {
    guard let key else {
      guard !hasDefault, !exchange(&hasSeenNoKey, with: true) else { return nil }
      return "the text of --key-sep is missing, so this record and others like it have no key"
    }
    guard !hasSeenMark, key.count >= 2, key[0] >= 0xEF else { return nil }
    let isUTF8: Bool = key.starts(with: [0xEF, 0xBB, 0xBF])
    guard isUTF8 || key.starts(with: [0xFF, 0xFE]) || key.starts(with: [0xFE, 0xFF]) else {
      return nil
    }
    hasSeenMark = true
    return "a byte order mark becomes part of the key; "
      + (isUTF8
        ? "save the file as UTF-8 without one"
        : "convert the input with `iconv -f UTF-16 -t UTF-8`")
  }
}
