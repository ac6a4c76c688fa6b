/// How much of the disks' room for commands the queues may use in one write (rule 39).
///
/// The end of a job only appends: its space comes back later, by cleaning, and its note may be larger than that space. So each
/// use stops at a margin, and leaves room for those after it, and for other clients' commands.
struct QueueRoom {
  /// The raw value is the margin, in units.
  enum Use: UInt64 {
    case firstAttempt = 4
    /// Also retries, whose notes replace earlier ones, and the ends of leases.
    case result = 2
    case command = 1
  }

  /// The size of a note without its error.
  static let noteBytes: UInt64 = 96
  /// On a full disk, a note keeps so much of its error.
  private static let errorBytes: Int = 160
  private static let maxNoteBytes: UInt64 = noteBytes + UInt64(errorBytes)
  /// On a full disk, a queue's new notes leave so many times their size to others.
  private static let leftForEachNoteByte: UInt64 = 3
  private static let maxUnit: UInt64 = 1 << 20

  /// Whether records are refused.
  let isDiskFull: Bool
  private var left: UInt64
  private let unit: UInt64

  /// - Parameter allowance: as in `SpacePlan`.
  init(_ bytes: UInt64, allowance: UInt64, isDiskFull: Bool) {
    self.isDiskFull = isDiskFull
    left = bytes
    unit = min(allowance / 32, Self.maxUnit)
  }

  /// The beginning of an error, for a note on a full disk.
  static func shortened(_ error: String) -> String {
    var bytes: Int = 0
    return String(
      error.prefix { (character: Character) -> Bool in
        bytes += character.utf8.count
        return bytes <= errorBytes
      })
  }

  func admits(_ bytes: UInt64, for use: Use) -> Bool { bytes < spare(for: use) }

  mutating func take(_ bytes: UInt64) { left -= min(left, bytes) }

  /// How many more jobs of a queue may begin their first attempt.
  /// - Parameters:
  ///   - newNoteBytes: by how much its notes have grown since the disks are full.
  ///   - running: its jobs that may each add a note.
  func firstAttempts(newNoteBytes: UInt64, running: Int) -> Int {
    let share: UInt64 = spare(for: .firstAttempt) / Self.leftForEachNoteByte
    guard share > newNoteBytes else { return 0 }
    let notes: UInt64 = (share - newNoteBytes + Self.maxNoteBytes - 1) / Self.maxNoteBytes
    return max(0, Int(clamping: notes) - running)
  }

  private func spare(for use: Use) -> UInt64 { left - min(left, use.rawValue * unit) }
}
