internal import Glibc

/// The value of the header `Date` (RFC 9110 sections 5.6.7 and 6.6.1). Formats it once a second.
package struct HTTPDate {
  private var second: Int = -1
  private var text: String = ""

  package init() {}

  /// For rare responses.
  package static var now: String {
    var date = HTTPDate()
    return date.current()
  }

  package mutating func current() -> String {
    var now: Int = time(nil)
    guard now != second else { return text }
    var fields = tm()
    gmtime_r(&now, &fields)
    // The names are English, because no program calls `setlocale`.
    text = String(unsafeUninitializedCapacity: 32) { buffer in
      buffer.withMemoryRebound(to: CChar.self) {
        strftime($0.baseAddress, $0.count, "%a, %d %b %Y %H:%M:%S GMT", &fields)
      }
    }
    second = now
    return text
  }
}
