/// The members of a JSON object. They are few, so a search costs less than hashing their names.
struct JSONMembers {
  typealias Member = (name: String, value: JSONPart)

  private(set) var all: [Member]

  subscript(name: String) -> JSONPart? { place(of: name).map { all[$0].value } }

  mutating func remove(_ name: String) -> JSONPart? {
    place(of: name).map { all.remove(at: $0).value }
  }

  mutating func removeNulls() { all.removeAll { $0.value.unlessNull == nil } }

  private func place(of name: String) -> Int? {
    all.indices.first { all[$0].name.utf8.count == name.utf8.count && all[$0].name == name }
  }
}
