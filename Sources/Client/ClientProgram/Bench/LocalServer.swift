internal import Glibc

/// Finds a `distlogd` process on this machine by its address, in /proc.
enum LocalServer {
  /// The id of the process that listens at an address. Nil if that is the address of another machine, if the process is
  /// not a distlogd (but a tunnel, for example), or if this user may not see its files.
  static func process(host: String, port: Int) -> Int32? {
    let addresses = ((try? NetworkProbe.addresses(of: host).get()) ?? []).compactMap(localAddress)
    guard !addresses.isEmpty else { return nil }
    let sockets = Set(listeners(on: addresses, port: port).map { "socket:[\($0)]" })
    let owners = names(in: "/proc").compactMap { Int32($0) }.filter { process in
      lines(of: "/proc/\(process)/comm") == ["distlogd"]
        && names(in: "/proc/\(process)/fd").contains {
          sockets.contains(link("/proc/\(process)/fd/\($0)"))
        }
    }
    return owners.count == 1 ? owners[0] : nil
  }

  /// An IP address as /proc/net/tcp shows it; nil if it is not one of this machine, so that no socket can be bound to it.
  private static func localAddress(_ address: String) -> String? {
    var hints = addrinfo()
    hints.ai_flags = AI_NUMERICHOST
    var list: UnsafeMutablePointer<addrinfo>?
    guard getaddrinfo(address, nil, &hints, &list) == 0, let entry = list?.pointee else {
      return nil
    }
    defer { freeaddrinfo(list) }
    let descriptor = socket(entry.ai_family, Int32(SOCK_DGRAM.rawValue), 0)
    defer { close(descriptor) }
    guard bind(descriptor, entry.ai_addr, entry.ai_addrlen) == 0 else { return nil }
    // The positions of the address in `sockaddr_in` and `sockaddr_in6`. The kernel prints it in words of 32 bits.
    return (entry.ai_family == AF_INET ? [4] : [8, 12, 16, 20]).map { position in
      let word = UnsafeRawPointer(entry.ai_addr).load(fromByteOffset: position, as: UInt32.self)
      let digits = String(word, radix: 16, uppercase: true)
      return repeatElement("0", count: 8 - digits.count) + digits
    }.joined()
  }

  /// The inodes of the sockets that listen at one of the addresses, or at all.
  private static func listeners(on addresses: [String], port: Int) -> [Substring] {
    (lines(of: "/proc/net/tcp") + lines(of: "/proc/net/tcp6")).compactMap { line in
      // Fields 1, 3 and 9 are the local address, the state and the inode; see proc(5).
      let fields = line.split(separator: " ")
      guard fields.count > 9, fields[3] == "0A", case let local = fields[1].split(separator: ":"),
        local.count == 2, Int(local[1], radix: 16) == port,
        addresses.contains(String(local[0])) || local[0].allSatisfy({ $0 == "0" })
      else { return nil }
      return fields[9]
    }
  }

  private static func lines(of path: String) -> [String] {
    guard let file = fopen(path, "re") else { return [] }
    defer { fclose(file) }
    var lines: [String] = []
    var buffer = [CChar](repeating: 0, count: 512)
    while fgets(&buffer, Int32(buffer.count), file) != nil {
      lines.append(text(buffer.prefix { $0 != 0 && $0 != 0x0a }))
    }
    return lines
  }

  private static func names(in folder: String) -> [String] {
    guard let directory = opendir(folder) else { return [] }
    defer { closedir(directory) }
    var names: [String] = []
    while let entry = readdir(directory) {
      let name = UnsafeRawPointer(entry) + (MemoryLayout<dirent>.offset(of: \.d_name) ?? 0)
      names.append(String(cString: name.assumingMemoryBound(to: CChar.self)))
    }
    return names
  }

  private static func link(_ path: String) -> String {
    var buffer = [CChar](repeating: 0, count: 64)
    let count = readlink(path, &buffer, buffer.count)
    return text(buffer.prefix(max(0, count)))
  }

  private static func text(_ characters: ArraySlice<CChar>) -> String {
    String(decoding: characters.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
  }
}
