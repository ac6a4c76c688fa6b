internal import TextFile

/// Reads files with keys, tokens and profiles. Errors complete a sentence that begins with the path.
enum SmallFile {
  static func text(at path: String, maxBytes: Int = 64 << 10) throws(S3SettingError) -> String {
    do { return try TextFile.read(path, maxBytes: maxBytes) } catch {
      throw S3SettingError("\(error)")
    }
  }
}
