/// A message whose fields are read and written as a table describes them. Messages on a record's path use code for
/// each field instead, which is faster.
@usableFromInline package protocol TableDrivenMessage: ProtobufMessage {
  /// All fields, ordered by field number.
  static var table: [TableField<Self>] { get }
}

extension TableDrivenMessage {
  package static var fields: [FieldDescription] { table.map(\.description) }

  @inlinable
  package mutating func merge(from reader: inout WireReader) throws(ProtobufError) {
    let table = Self.table
    var previous = 0
    while let tag = try reader.next() {
      // Fields usually arrive in order, so the search starts at the previous one.
      let found =
        table[previous...].firstIndex { $0.accepts(tag) } ?? table.firstIndex { $0.accepts(tag) }
      if let found {
        try table[found].read(&self, tag, &reader)
        previous = found
      } else {
        try reader.skip(tag)
      }
    }
  }

  @inlinable
  package func write(to writer: inout WireWriter) {
    withUnsafePointer(to: self) { message in
      for field in Self.table { field.write(message, &writer) }
    }
  }
}
