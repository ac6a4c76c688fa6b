/// The types in the header Content-Type (RFC 9110 section 8.3.1).
package enum MediaType {
  /// That of a log that was created without one.
  package static let bytes = "application/octet-stream"

  /// A content type without its parameters, in lower case. Two content types match if this is the same.
  package static func essence(of contentType: String) -> String {
    let type = contentType.utf8.prefix { $0 != UInt8(ascii: ";") }.filter { $0 > 0x20 }
    return type.isEmpty ? bytes : String(decoding: type, as: UTF8.self).lowercased()
  }
}
