/// A message whose fields are read and written as a table describes them. Messages on a record's path use code for
/// each field instead, which is faster.
@usableFromInline package protocol TableDrivenMessage: ProtobufMessage {
  /// All fields, ordered by field number.
  static var table: [TableField<Self>] { get }
}

// These are inlinable because a generic array looks up its element type at each call.
extension TableDrivenMessage {
  package static var fields: [FieldDescription] { table.map(\.description) }

  @inlinable
  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    try Self.table.withUnsafeBufferPointer { table throws(ProtobufError) in
      try reader.read(table, into: &self)
    }
  }

  @inlinable
  package func write(to writer: inout WireWriter) {
    withUnsafePointer(to: self) { message in
      Self.table.withUnsafeBufferPointer { writer.write($0, of: message) }
    }
  }
}

extension WireReader {
  @usableFromInline
  mutating func read<Message>(
    _ table: UnsafeBufferPointer<TableField<Message>>, into message: UnsafeMutablePointer<Message>
  ) throws(ProtobufError) {
    var previous = 0
    while let tag = try next() {
      // Fields usually arrive in order, so the search starts at the previous one.
      let place =
        (previous..<table.count).first { table[$0].accepts(tag) }
        ?? (0..<previous).first { table[$0].accepts(tag) }
      if let place {
        try table[place].codec.read(tag, from: &self, into: message)
        previous = place
      } else {
        try skip(tag)
      }
    }
  }
}

extension WireWriter {
  @usableFromInline
  mutating func write<Message>(
    _ table: UnsafeBufferPointer<TableField<Message>>, of message: UnsafePointer<Message>
  ) {
    for place in table.indices { table[place].codec.write(from: message, to: &self) }
  }
}
