internal import Foundation

/// An access key.
struct S3Credentials: Sendable, Equatable {
  static let names: [String] = [
    "aws_access_key_id", "aws_secret_access_key", "aws_session_token",
  ]

  let keyID: String
  let secret: String
  let token: String?

  var secrets: [String] { [token, secret].compactMap { $0 } }

  /// Nil if a part is empty, or does not fit into its header.
  init?(keyID: String, secret: String, token: String?) {
    guard Self.fitsHeader(keyID), !secret.isEmpty, token.map(Self.fitsHeader) != false else {
      return nil
    }
    (self.keyID, self.secret, self.token) = (keyID, secret, token)
  }

  /// Parses the file of `bucket.credentials`.
  /// Takes the profile `default`, or else the only one with a key. Lines before any profile belong to `default`.
  init(_ text: String) throws(S3SettingError) {
    let profiles: [String: [String: String]] = try Self.profiles(in: text)
    guard profiles["default"] != nil || profiles.count <= 1 else {
      throw S3SettingError("has \(profiles.count) profiles: name one of them [default]")
    }
    let values: [String: String] = profiles["default"] ?? profiles.values.first ?? [:]
    guard let keyID: String = values[Self.names[0]], let secret: String = values[Self.names[1]]
    else {
      let missing: String = Self.names[values[Self.names[0]] == nil ? 0 : 1]
      throw S3SettingError("needs a line `\(missing) = ...`, as in ~/.aws/credentials")
    }
    self.keyID = keyID
    self.secret = secret
    token = values[Self.names[2]]
  }

  static func fitsHeader(_ text: String) -> Bool {
    !text.isEmpty && text.utf8.allSatisfy { (33...126).contains($0) }
  }

  private static func profiles(in text: String) throws(S3SettingError) -> [String: [String: String]]
  {
    var profiles: [String: [String: String]] = [:]
    var profile: String = "default"
    let lines: [Substring] = text.split(
      omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    for (index, whole) in lines.enumerated() {
      let line: Substring = whole.drop(while: \.isWhitespace)
      if line.hasPrefix("[") {
        profile = lastWord(line.dropFirst().prefix { $0 != "]" })
      } else if !line.hasPrefix("#"), !line.hasPrefix(";") {
        let left: Substring = line.prefix { $0 != "=" && $0 != ":" }
        let name: String = lastWord(left)
        let value: String = unquoted(line[left.endIndex...].dropFirst())
        guard names.contains(name), !value.isEmpty else { continue }
        // The other two are sent in headers.
        guard name == names[1] || fitsHeader(value) else {
          throw S3SettingError(
            "line \(index + 1): \(name) has a blank, or a character that is not ASCII")
        }
        let earlier: String? = profiles[profile, default: [:]].updateValue(value, forKey: name)
        guard earlier == nil || earlier == value else {
          throw S3SettingError("line \(index + 1): \(name) is set twice")
        }
      }
    }
    return profiles
  }

  /// Leaves out a word such as `export` or `profile`.
  private static func lastWord(_ text: Substring) -> String {
    text.split(whereSeparator: \.isWhitespace).last?.lowercased() ?? ""
  }

  /// A value without its quotes, and without a comment after it.
  static func unquoted(_ text: Substring) -> String {
    var value: Substring = text.drop(while: \.isWhitespace)
    let quotes: [Character: Character] = ["\"": "\"", "'": "'", "“": "”", "‘": "’"]
    if let first: Character = value.first, let closing: Character = quotes[first],
      let end: String.Index = value.dropFirst().firstIndex(of: closing)
    {
      return String(value[..<end].dropFirst())
    }
    let words: [Substring] = value.split(whereSeparator: \.isWhitespace)
    if let comment: Substring = words.dropFirst().first(where: {
      $0.hasPrefix("#") || $0.hasPrefix(";")
    }) {
      value = value[..<comment.startIndex]
    }
    return value.trimmingCharacters(in: .whitespaces)
  }
}
