package import GRPCWire
package import Protobuf

extension LogMethod {
  /// All that a server knows of a method, apart from its handler.
  package final class Row: Sendable {
    package let path: String
    package let request: any ProtobufMessage.Type
    package let response: any ProtobufMessage.Type
    /// The access rules must allow one of them, and a denial names the first. Empty if any authenticated client may call.
    package let actions: [String]
    package let object: Object
    package let effect: Effect
    package let traits: Traits
    package let shape: StreamingShape
    /// Of a request. Nil for the limit of the port.
    package let maxBytes: Int?

    init(
      _ name: String, _ request: any ProtobufMessage.Type, _ response: any ProtobufMessage.Type,
      _ actions: [String], _ object: Object, _ effect: Effect, _ traits: Traits = [],
      shape: StreamingShape = .unary, maxBytes: Int? = 64 << 10
    ) {
      (path, self.request, self.response) = ("/log.v1." + name, request, response)
      (self.actions, self.object, self.effect) = (actions, object, effect)
      (self.shape, self.maxBytes) = (shape, maxBytes)
      // A client without any right must not use up the limit of traces.
      self.traits = actions.isEmpty ? traits.union(.untraced) : traits
    }
  }

  /// For what the access rules must allow the action.
  package enum Object: Sendable {
    /// The rules for the default log decide. `partOfCluster` names a server or a restore point in its first field.
    case cluster, partOfCluster
    /// The request's first field has the name. `anyGroup` may be one of Kafka clients. A prefix counts as `several`.
    case log, logOrPrefix, group, anyGroup, queue, transaction
    /// The handler checks each object. A caller that may use none is refused before.
    case several
  }

  /// What a method changes, and so where it runs.
  package enum Effect: Sendable {
    /// The called server answers.
    case reads
    /// The leader answers. A call that ends early has changed nothing of value.
    case asksLeader
    /// The leader makes a routine change, such as storing a consumer's progress.
    case writes
    /// The leader makes a change, and the called server logs the request.
    case administers
    /// The request may have a password, so it is neither forwarded nor logged. Its handler does both with what it derives.
    case changesAccess

    package var isChange: Bool { self != .reads && self != .asksLeader }
    package var isForwarded: Bool { self != .reads && self != .changesAccess }
  }

  /// Exceptions from how a server starts a call.
  package struct Traits: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    package func contains(_ one: Traits) -> Bool { rawValue & one.rawValue == one.rawValue }

    /// Does not use this server's copy of the log, so it starts also where that is unfit for reads.
    package static var anyServer: Traits { Traits(rawValue: 1) }
    /// Starts also on a server that is stopping.
    package static var whileStopping: Traits { Traits(rawValue: 2) }
    /// Does not wait until this server has applied the records that it has acknowledged.
    package static var noBarrier: Traits { Traits(rawValue: 4) }
    package static var untraced: Traits { Traits(rawValue: 8) }
    /// Waits on purpose, so it is never reported as slow.
    package static var lengthy: Traits { Traits(rawValue: 16) }

    /// The replica decides whether it takes records.
    static var append: Traits { [.anyServer, .whileStopping, .noBarrier] }
    /// Clients need these to find another server.
    static var aboutServers: Traits { [.anyServer, .whileStopping, .noBarrier] }
  }

  private static let byPath: [String: LogMethod] = Dictionary(
    uniqueKeysWithValues: allCases.map { ($0.path, $0) })

  package init?(path: String) {
    guard let method = Self.byPath[path] else { return nil }
    self = method
  }

  package var row: Row { Self.rows[rawValue] }
  package var path: String { row.path }
  package var actions: [String] { row.actions }
  /// The action to name when a client may not call the method; nil if any authenticated client may.
  package var action: String? { actions.first }

  /// The text in a request's first field. Decodes nothing else.
  package static func name(in request: UnsafeRawBufferPointer) -> Result<String, ProtobufError> {
    Result { () throws(ProtobufError) -> String in try CloseLogRequest(reading: request).name }
  }

  /// The one log for which the rules must allow a request with this name; nil if it is about several, or about no log.
  package func log(named name: String) -> String? {
    let isOne: Bool =
      row.object == .log || row.object == .logOrPrefix && name.utf8.last != UInt8(ascii: "*")
    return isOne ? LogName.meant(by: name) : nil
  }
}
