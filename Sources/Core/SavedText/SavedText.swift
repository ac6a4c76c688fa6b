/// The encodings in which editors and shells save text files.
package enum SavedText {
  /// The contents of a file in UTF-8, without a byte order mark. UTF-16, which Windows PowerShell writes, is recognised by
  /// its mark. Anything else is returned as it is, for the file's parser to judge.
  package static func utf8(_ bytes: [UInt8]) -> [UInt8] {
    if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { return Array(bytes.dropFirst(3)) }
    let isBigEndian = bytes.starts(with: [0xFE, 0xFF])
    guard isBigEndian || bytes.starts(with: [0xFF, 0xFE]), bytes.count % 2 == 0 else {
      return bytes
    }
    let units = stride(from: 2, to: bytes.count, by: 2).map { position -> UInt16 in
      let unit = UInt16(bytes[position]) << 8 | UInt16(bytes[position + 1])
      return isBigEndian ? unit : unit.byteSwapped
    }
    return String(validating: units, as: UTF16.self).map { Array($0.utf8) } ?? bytes
  }
}
