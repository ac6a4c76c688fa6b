extension Piece {
  /// The links to earlier parts of the same log, from the bytes of the piece.
  package func links(in bytes: UnsafeRawBufferPointer) -> [PartLink] {
    (0..<Int(part.linkCount)).map {
      PartHeader.link($0, of: UnsafeRawBufferPointer(rebasing: bytes[Self.size...]))
    }
  }
}
