/// A value that has an encoding in Kafka's protocol.
package protocol KafkaValue: Sendable {
  init()
  /// Reads the value from `coder`, or writes it there.
  mutating func code(with coder: inout KafkaCoder)
}

/// A message, or a part of one. A field that a version lacks is not written, and keeps its default when it is read.
package protocol KafkaStruct: KafkaValue {
  /// Passes each field with its versions to `field`, in their order on the wire. Tagged fields are left out.
  mutating func fields(_ field: inout KafkaCoder)
}

/// The body of a request. Bytes after its last field are ignored.
package protocol KafkaRequest: KafkaStruct {
  associatedtype Response: KafkaResponse
  static var api: APIKey { get }
}

/// The body of a response.
package protocol KafkaResponse: KafkaStruct {}

extension KafkaStruct {
  /// The defaults, as changed by `set`.
  package init(_ set: (inout Self) -> Void) {
    self.init()
    set(&self)
  }

  package mutating func code(with coder: inout KafkaCoder) {
    fields(&coder)
    coder.endStruct()
  }

  /// The size, the header of a response and these fields, as chunks to send in order.
  package func frame(_ api: APIKey, correlationId: Int32, version: Int16) -> [[UInt8]] {
    var writer: KafkaWriter = KafkaWriter(isFlexible: api.isFlexible(version))
    writer.integer(correlationId)
    // A client reads the header of ApiVersions before it knows which versions the server has.
    if api != .apiVersions { writer.noTaggedFields() }
    return KafkaCoder.write(self, to: writer, version: version).finish()
  }
}

extension Int8: KafkaValue {
  package mutating func code(with coder: inout KafkaCoder) { coder.integer(&self) }
}

extension Int16: KafkaValue {
  package mutating func code(with coder: inout KafkaCoder) { coder.integer(&self) }
}

extension UInt16: KafkaValue {
  package mutating func code(with coder: inout KafkaCoder) { coder.integer(&self) }
}

extension Int32: KafkaValue {
  package mutating func code(with coder: inout KafkaCoder) { coder.integer(&self) }
}

extension Int64: KafkaValue {
  package mutating func code(with coder: inout KafkaCoder) { coder.integer(&self) }
}

extension Bool: KafkaValue {
  package mutating func code(with coder: inout KafkaCoder) {
    var byte: Int8 = self ? 1 : 0
    coder.integer(&byte)
    self = byte != 0
  }
}

extension String: KafkaValue {
  package mutating func code(with coder: inout KafkaCoder) {
    var text: String? = self
    coder(&text)
    self = coder.required(text) ?? ""
  }
}

extension Array: KafkaValue where Element: KafkaValue {
  package mutating func code(with coder: inout KafkaCoder) {
    var elements: [Element]? = self
    coder(&elements)
    self = coder.required(elements) ?? []
  }
}

extension KafkaErrorCode: KafkaValue {
  package init() { self = .none }

  package mutating func code(with coder: inout KafkaCoder) {
    var number: Int16 = rawValue
    coder.integer(&number)
    if number != rawValue { self = Self(rawValue: number) ?? .unknownServerError }
  }
}
