internal import GRPCWire
internal import LogAPI
internal import Protobuf

/// A field of a request that a server of 2.0 would ignore, so that the call would do something else than the user has asked.
///
/// Once a cluster has feature level 12, all its servers know these fields. Below that, the client refuses a request that sets
/// one. It learns the level from the list of servers that it asks for on each connection, so the check needs no call of its
/// own unless it is about to refuse. Single calls and reads are checked, but not the batches of a `ProduceStream`.
struct NewField: Sendable {
  /// Only what users ask for belongs here. A field that the library sets by itself must be harmless to ignore.
  static let all: [NewField] = [
    NewField("a list of finished erasures", in: ["ListErasures"], at: [3]),
    NewField("a read that needs each of several tags", in: ["Consume", "ConsumeStream"], at: [34]),
    NewField("a read after a guard", in: ["Consume", "ConsumeStream"], at: [35]),
    NewField("an erasure that needs each of several tags", in: ["Erase"], at: [9]),
    NewField("a group with a tag filter", in: ["CreateGroup", "JoinGroup"], at: [2, 9]),
  ]
  static let level: UInt32 = 12

  let title: String
  private let methods: [String]
  private let numbers: [UInt32]

  /// - Parameters:
  ///   - methods: their names, without the service.
  ///   - numbers: those of the fields that lead from the request to this one, and last its own.
  init(_ title: String, in methods: [String], at numbers: [UInt32]) {
    self.title = title
    self.methods = methods.map { "/" + $0 }
    self.numbers = numbers
  }

  func isSet(in request: [UInt8], to path: String) -> Bool {
    methods.contains { path.hasSuffix($0) }
      && request.withUnsafeBytes { (try? Self.has(numbers[...], in: $0)) == true }
  }

  private static func has(_ numbers: ArraySlice<UInt32>, in message: UnsafeRawBufferPointer)
    throws(ProtobufError) -> Bool
  {
    guard let number = numbers.first else { return true }
    var reader: WireReader = WireReader(message)
    while let tag = try reader.next() {
      switch tag {
      case .length(number):
        if try has(numbers.dropFirst(), in: reader.content()) { return true }
      case .varint(number), .fixed32(number), .fixed64(number): return true
      default: try reader.skip(tag)
      }
    }
    return false
  }
}

extension Resolver {
  /// Throws FEATURE_LEVEL if the request sets a field that a server of the cluster may ignore.
  nonisolated func admit(
    _ request: [UInt8], to path: String, before limit: ContinuousClock.Instant
  ) async throws(DistlogError) {
    guard featureLevel.read({ $0 }) < NewField.level,
      let field = newFields.read({ $0 }).first(where: { $0.isSet(in: request, to: path) })
    else { return }
    // The level may have risen meanwhile, and the leader knows that first.
    let channel = try await leader(before: limit, retries: false)
    let answer: GetServersResponse = try await list(of: channel)
    guard answer.featureLevel < NewField.level else { return }
    // A server that has applied no entry cannot know the level.
    guard answer.featureLevel > 0 || answer.servers.contains(where: { $0.appliedIndex > 0 }) else {
      throw DistlogError(
        .server, reason: .noLeader, "the cluster is starting, and has no leader yet",
        hint: ErrorReason.noLeader.row.hint)
    }
    throw DistlogError(
      .client, reason: .featureLevel,
      "the cluster needs feature level \(NewField.level) for \(field.title)",
      hint: "upgrade all servers to 2.1, then run `distlog-client cluster upgrade`")
  }
}
