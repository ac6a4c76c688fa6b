/// The removed offsets of one log, as run lengths. Copies share the nodes of their tree, also after one of them has changed.
package struct DeletionVector: Sendable, Equatable {
  /// Consecutive removed records.
  package struct Run: Sendable, Equatable {
    package var offsets: Range<UInt64>
    /// Their share of the bytes that were appended to the log.
    package var bytes: UInt64

    package init(_ offsets: Range<UInt64>, bytes: UInt64) {
      (self.offsets, self.bytes) = (offsets, bytes)
    }

    var count: UInt64 { offsets.upperBound - offsets.lowerBound }

    /// Each record counts for an equal share.
    func clamped(to range: Range<UInt64>) -> Run {
      let rest: Range<UInt64> = offsets.clamped(to: range)
      guard rest != offsets else { return self }
      return Run(
        rest,
        bytes: count.dividingFullWidth(
          bytes.multipliedFullWidth(by: rest.upperBound - rest.lowerBound)
        ).quotient)
    }
  }

  package struct Runs: Sequence, IteratorProtocol {
    private let root: Node?
    private var leaf: Node?
    private let from: UInt64
    private var byte: Int = 0
    private var end: UInt64 = 0

    init(of root: Node?, from: UInt64 = 0) {
      (self.root, leaf, self.from) = (root, root?.leaf(endingAfter: from), from)
    }

    package mutating func next() -> Run? {
      while let page = leaf {
        let found: Run? = page.encoded.withUnsafeBytes { bytes in
          var reader: VarintReader = VarintReader(bytes, at: byte)
          defer { byte = reader.position }
          while reader.hasMore {
            let first: UInt64 =
              reader.position == 0 ? page.offsets.lowerBound : end + reader.number()
            end = first + reader.number()
            if case let size = reader.number(), end > from { return Run(first..<end, bytes: size) }
          }
          return nil
        }
        if let found { return found }
        (leaf, byte) = (root?.leaf(endingAfter: end), 0)
      }
      return nil
    }
  }

  /// Nil while it is empty, so that most logs pay nothing for a copy.
  private var root: Node?

  package init() {}

  /// - Parameter runs: by their first offsets. They may touch or overlap.
  package init(_ runs: some Sequence<Run>) {
    var builder: Builder = Builder()
    for run in runs { builder.add(run) }
    root = builder.finish()
  }

  /// Nil if the bytes are not those of `encoded`.
  package init?(encoded: [UInt8]) {
    var (builder, end): (Builder, UInt64) = (Builder(), 0)
    let isValid: Bool = encoded.withUnsafeBytes { bytes in
      var reader: VarintReader = VarintReader(bytes)
      while reader.hasMore {
        let first: UInt64 = end + reader.number(atMost: CountLimit.end - end)
        end = first + reader.number(atMost: CountLimit.end - first)
        builder.add(Run(first..<end, bytes: reader.number()))
      }
      return reader.isValid
    }
    guard isValid else { return nil }
    root = builder.finish()
  }

  package static func == (left: DeletionVector, right: DeletionVector) -> Bool {
    left.root === right.root || left.count == right.count && left.encoded == right.encoded
  }

  package var isEmpty: Bool { root == nil }
  /// Number of removed offsets.
  package var count: UInt64 { root?.count ?? 0 }
  package var bytes: UInt64 { root?.bytes ?? 0 }
  /// The offset after the last removed one; 0 if there is none.
  package var end: UInt64 { root?.offsets.upperBound ?? 0 }
  package var encodedBytes: Int {
    root.map { RecordFormat.varintSize($0.offsets.lowerBound) + $0.encodedBytes } ?? 0
  }

  /// Three varints for each run: its distance from the end of the one before, its length, and its bytes.
  package var encoded: [UInt8] {
    var (bytes, end): ([UInt8], UInt64) = ([], 0)
    bytes.reserveCapacity(encodedBytes)
    while let leaf = root?.leaf(endingAfter: end) {
      bytes.addVarint(leaf.offsets.lowerBound - end)
      bytes += leaf.encoded
      end = leaf.offsets.upperBound
    }
    return bytes
  }

  /// The runs that end after `offset`.
  package func runs(from offset: UInt64 = 0) -> Runs { Runs(of: root, from: offset) }

  package func contains(_ offset: UInt64) -> Bool { firstKept(from: offset) != offset }

  package func overlaps(_ range: Range<UInt64>) -> Bool {
    run(from: range.lowerBound)?.overlaps(range) == true
  }

  /// The first offset from `offset` on that is not removed.
  package func firstKept(from offset: UInt64) -> UInt64 {
    guard let run = run(from: offset), run.contains(offset) else { return offset }
    return run.upperBound
  }

  /// `offset`, moved back over the removed offsets directly before it.
  package func endOfKept(before offset: UInt64) -> UInt64 {
    offset == 0 ? 0 : min(offset, run(from: offset - 1)?.lowerBound ?? offset)
  }

  package func count(in range: Range<UInt64>) -> UInt64 {
    sum(before: range.upperBound).count - sum(before: range.lowerBound).count
  }

  /// Exact unless the range begins or ends within a run.
  package func bytes(in range: Range<UInt64>) -> UInt64 {
    sum(before: range.upperBound).bytes &- sum(before: range.lowerBound).bytes
  }

  package func keptCount(in range: Range<UInt64>) -> UInt64 {
    range.upperBound - range.lowerBound - count(in: range)
  }

  /// The lowest offset from which `range` has at most `count` offsets that are not removed.
  package func start(ofLast count: UInt64, in range: Range<UInt64>) -> UInt64 {
    let highest: UInt64 = range.upperBound - min(count, range.upperBound - range.lowerBound)
    return isEmpty
      ? highest
      : (range.lowerBound..<highest).firstMatch { keptCount(in: $0..<range.upperBound) <= count }
  }

  /// Adds those offsets of `other` that are in `range`. Rewrites only the leaves that they touch, and the nodes above those.
  package mutating func add(_ other: DeletionVector, in range: Range<UInt64>) {
    var (builder, new): (Builder, NewRuns) = (Builder(), NewRuns(other, in: range))
    guard new.start < .max else { return }
    if let root { builder.add(root, merging: &new, before: .max) }
    while let run = new.take(before: .max) { builder.add(run) }
    root = builder.finish()
  }

  /// Forgets the offsets before `start`.
  package mutating func trim(before start: UInt64) {
    guard let old = root, old.offsets.lowerBound < start else { return }
    var builder: Builder = Builder()
    builder.add(old, from: start)
    root = builder.finish()
  }

  private func run(from offset: UInt64) -> Range<UInt64>? {
    guard !isEmpty else { return nil }
    var later: Runs = runs(from: offset)
    return later.next()?.offsets
  }

  private func sum(before offset: UInt64) -> (count: UInt64, bytes: UInt64) {
    guard var node = root else { return (0, 0) }
    guard node.offsets.upperBound > offset else { return (node.count, node.bytes) }
    var sum: (count: UInt64, bytes: UInt64) = (0, 0)
    while node.height > 0 {
      let place: Int = node.place(endingAfter: offset)
      for child in node.children[..<place] {
        sum = (sum.count + child.count, sum.bytes &+ child.bytes)
      }
      node = node.children[place]
    }
    for run in Runs(of: node) {
      guard run.offsets.lowerBound < offset else { break }
      let share: Run = run.clamped(to: 0..<offset)
      sum = (sum.count + share.count, sum.bytes &+ share.bytes)
    }
    return sum
  }
}
