import CommitLog

/// After a round that has failed with an upload, tries the same with a few bytes. So a failure that lasts does not store the same
/// records again and again, also where deleting frees nothing.
enum Rehearsal {
  private static let suffix: String = "-check"

  /// The name from which that of a rehearsal's object is made; nil for other objects.
  static func origin(of object: String) -> ObjectName? {
    object.hasSuffix(suffix) ? ObjectName(String(object.dropLast(suffix.count))) : nil
  }

  static func run<D: Disk>(_ session: Session<D>, then: @escaping Step<D>.Next) throws -> Step<D> {
    guard let kind = session.unproven else { return try then() }
    let name: String = session.newName(kind).description + suffix
    return .request {
      _ = try session.create(name, Array(name.utf8))
      return .request {
        let fault: UploadRefusal?
        do throws(ObjectStoreError) {
          let isSame: Bool = try session.store.get(name, range: nil) == Array(name.utf8)
          fault = isSame ? nil : UploadRefusal("the store returns damaged bytes for \(name)")
        } catch {
          guard error.kind != .unavailable else { throw error }
          fault = UploadRefusal(error.description)
        }
        return .request {
          // If this fails, `Garbage` deletes it.
          _ = try? session.store.delete(name)
          if let fault { throw fault }
          session.unproven = nil
          session.wastedRounds += 1
          return try then()
        }
      }
    }
  }
}
