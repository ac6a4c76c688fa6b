import Foundation

/// The file of a time zone in the system's tzdata; nil if there is none.
@Sendable func systemZone(named name: String) -> [UInt8]? {
  let folder: String = ProcessInfo.processInfo.environment["TZDIR"] ?? "/usr/share/zoneinfo"
  // Each part of an IANA name begins with a capital. So no name leaves the folder, or means this machine's "localtime".
  let isName: Bool = name.split(separator: "/", omittingEmptySubsequences: false)
    .allSatisfy { $0.first?.isUppercase == true && $0.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F } }
  guard isName, let file = FileManager.default.contents(atPath: "\(folder)/\(name)") else {
    return nil
  }
  return [UInt8](file)
}
