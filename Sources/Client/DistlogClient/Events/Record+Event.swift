extension Record.Header {
  package init(tag: String) { self.init(name: Record.tagName, value: Array(tag.utf8)) }
}

extension Record {
  fileprivate static let tagName: String = "distlog-tag"

  /// Returns this record with an id and more tags, for an indexed log.
  ///
  /// - Parameters:
  ///   - id: the log stores it once, for as long as its record exists. A write that is stored with the same ids, keys and values
  ///     is acknowledged as a duplicate; any other use of an existing id fails with the reason CONFLICT. Write it with `produce`,
  ///     `produceAll` or as a worker's output: a `Producer` refuses it, and so does a log without an index. nil keeps the id in the record's headers.
  ///   - tags: at most 8 in all. Histories and guards can name them, like keys.
  public func asEvent(id: String? = nil, tags: [String] = []) -> Record {
    var event: Record = self
    event.headers += tags.map { Header(tag: $0) }
    guard let id else { return event }
    event.hasEventID = true
    return event.asJob(id: id)
  }

  /// The text of the header `distlog-id`; nil if the record has none.
  public var eventID: String? { jobID }

  /// The texts of the headers `distlog-tag`.
  public var tags: [String] {
    headers.filter { $0.name.lowercased() == Self.tagName }
      .map { String(decoding: $0.value, as: UTF8.self) }
  }
}
