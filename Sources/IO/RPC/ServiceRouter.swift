import GRPCWire
import HTTP2
import Synchronization

/// Finds the method for a request path without creating a string.
final class ServiceRouter: Sendable {
  final class Route: Sendable {
    let method: RPCMethod
    /// The method's position in `paths`.
    let position: Int
    let maxMessageBytes: Int
    /// Version of the access rules, incremented with each change. Calls store the version of their last check.
    let generation = Atomic(0)
    private let path: [UInt8]

    init(_ method: RPCMethod, _ position: Int, maxMessageBytes: Int) {
      self.position = position
      self.method = method
      self.maxMessageBytes = method.maxMessageBytes ?? maxMessageBytes
      path = Array(method.path.utf8)
    }

    func matches(_ path: UnsafeRawBufferPointer) -> Bool {
      self.path.withUnsafeBytes { $0.equals(bytes: path) }
    }
  }

  let paths: [String]
  /// Maximum size in bytes of a request message, over all methods.
  let largestMessageBytes: Int
  /// A hash table of the routes. The number of buckets is a power of two.
  private let buckets: [[Route]]

  init(_ methods: [RPCMethod], maxMessageBytes: Int) {
    paths = methods.map(\.path)
    var size = 16
    while size < 4 * methods.count { size *= 2 }
    var buckets = [[Route]](repeating: [], count: size)
    for (position, method) in methods.enumerated() {
      var path = method.path
      let bucket = path.withUTF8 { Self.hash(UnsafeRawBufferPointer($0)) } & (size - 1)
      let isKnown = buckets[bucket].contains { $0.method.path == method.path }
      precondition(!isKnown, "two methods at \(method.path)")
      buckets[bucket].append(Route(method, position, maxMessageBytes: maxMessageBytes))
    }
    self.buckets = buckets
    largestMessageBytes = buckets.joined().map(\.maxMessageBytes).max() ?? maxMessageBytes
  }

  /// Called after the access rules have changed. Every open call then checks them again before its next message.
  func rightsChanged() {
    for route in buckets.joined() { route.generation.add(1, ordering: .releasing) }
  }

  func route(_ path: UnsafeRawBufferPointer) -> Route? {
    let bucket = Self.hash(path) & (buckets.count - 1)
    for route in buckets[bucket] where route.matches(path) { return route }
    return nil
  }

  /// Hashes a path by its length and last eight bytes, which differ enough between methods. Clients cannot add paths,
  /// so they cannot cause collisions.
  private static func hash(_ path: UnsafeRawBufferPointer) -> Int {
    guard path.count >= 8 else { return path.count }
    let tail = path.loadUnaligned(fromByteOffset: path.count - 8, as: UInt64.self)
    let mixed = (tail &+ UInt64(path.count)) &* 0x9E37_79B9_7F4A_7C15
    return Int(truncatingIfNeeded: mixed >> 40)
  }
}
