extension Piece {
  /// Whether one of the records has a key, from the bytes of the piece. A batch is not decoded, and counts as if one had.
  package func mayHaveKeys(in bytes: UnsafeRawBufferPointer) -> Bool {
    guard part.batch == nil else { return true }
    var position: Int = 0
    while let record = RecordFormat.read(content(in: bytes), &position) {
      if !record.key.isEmpty || record.hasEmptyKey { return true }
    }
    return false
  }
}
