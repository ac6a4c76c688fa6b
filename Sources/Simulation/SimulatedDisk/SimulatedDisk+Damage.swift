import Synchronization

extension SimulatedDisk {
  /// Disk space in use, in bytes.
  package var used: Int { state.withLock { $0.used } }

  /// The path of the store file that holds the end of the log.
  package var newestStore: String? {
    // Without the extension: "5.store" is older than "5.9.store".
    paths.filter { $0.hasSuffix(".store") }.max { $0.dropLast(6) < $1.dropLast(6) }
  }

  /// Damages some bytes of the last synced write to the newest store file. Returns false if there was no such write.
  package func damageLastWrite(_ random: inout some RandomNumberGenerator) -> Bool {
    guard let path = newestStore, let store = state.withLock({ $0.names[path] }) else {
      return false
    }
    let bytes = store.bytes
    let write = store.lastSyncedWrite.clamped(to: 64..<max(64, bytes.count))
    guard !write.isEmpty else { return false }
    state.withLock { $0.undo = (path, bytes) }
    let first = write.lowerBound + random.below(write.count)
    for place in first..<min(write.upperBound, first + 60) where bytes[place] != 0 {
      store.flip(place, mask: bytes[place])
    }
    return true
  }

  /// Reverts `damageLastWrite`, even after a power failure.
  package func undoDamage() {
    guard let (path, bytes) = state.withLock({ $0.undo }) else { return }
    setBytes(bytes, of: path)
  }
}

extension SimulatedDisk {
  package var paths: [String] { state.withLock { $0.names.keys.sorted() } }

  /// Simulates bit rot: changes up to 60 adjacent bytes within `part` of a file, both on disk and in the page cache.
  package func rot(
    _ path: String, within part: Range<Int>, _ random: inout some RandomNumberGenerator
  ) {
    guard let file = state.withLock({ $0.names[path] }), file.size > part.lowerBound else { return }
    let places = part.clamped(to: 0..<file.size)
    let first = places.lowerBound + random.below(places.count)
    for place in first..<min(places.upperBound, first + 1 + random.below(60)) {
      file.flip(place, mask: UInt8(1 + random.below(255)))
    }
  }

  /// The contents of a file as the process sees them; empty if there is no such file.
  package func bytes(of path: String) -> [UInt8] {
    state.withLock { $0.names[path] }?.bytes ?? []
  }

  /// Makes reads of these bytes of the file fail from now on. If the file is mapped later, any access to the mapping
  /// kills the process.
  package func makeUnreadable(_ path: String, _ bytes: Range<Int>) {
    state.withLock { $0.names[path] }?.unreadable = bytes
  }

  /// Replaces the contents of a file, both on disk and in the page cache.
  package func setBytes(_ bytes: [UInt8], of path: String) {
    state.withLock { $0.names[path] }?.replace(bytes)
  }
}
