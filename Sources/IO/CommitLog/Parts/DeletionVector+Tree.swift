/// The runs of a vector are in a B-tree whose nodes never change.
extension DeletionVector {
  /// Invariant: the runs below it ascend, no two touch, and all its children have the same height.
  final class Node: Sendable {
    static let maxRuns: Int = 64
    static let maxChildren: Int = 16

    /// From its first run to its last.
    let offsets: Range<UInt64>
    let count: UInt64
    let bytes: UInt64
    /// The size of its runs in `DeletionVector.encoded`, without the first distance.
    let encodedBytes: Int
    /// 0 for a leaf.
    let height: Int
    let children: [Node]
    /// In a leaf: its runs, as in `DeletionVector.encoded`, without the first distance.
    let encoded: [UInt8]

    init(_ runs: ArraySlice<Run>) {
      var encoded: [UInt8] = []
      encoded.reserveCapacity(4 * runs.count + 12)
      var (count, bytes, end): (UInt64, UInt64, UInt64) = (0, 0, 0)
      for run in runs {
        if count > 0 { encoded.addVarint(run.offsets.lowerBound - end) }
        encoded.addVarint(run.count)
        encoded.addVarint(run.bytes)
        (count, bytes, end) = (count + run.count, bytes &+ run.bytes, run.offsets.upperBound)
      }
      (offsets, self.count, self.bytes) = (
        runs[runs.startIndex].offsets.lowerBound..<end, count, bytes
      )
      (encodedBytes, height, children, self.encoded) = (encoded.count, 0, [], encoded)
    }

    init(_ children: [Node]) {
      var (count, bytes, end, size): (UInt64, UInt64, UInt64, Int) = (0, 0, 0, 0)
      for child in children {
        if count > 0 { size += RecordFormat.varintSize(child.offsets.lowerBound - end) }
        size += child.encodedBytes
        (count, bytes, end) = (count + child.count, bytes &+ child.bytes, child.offsets.upperBound)
      }
      (offsets, self.count, self.bytes) = (children[0].offsets.lowerBound..<end, count, bytes)
      (encodedBytes, height, self.children, encoded) = (size, children[0].height + 1, children, [])
    }

    /// The place of the first child that ends after `offset`.
    func place(endingAfter offset: UInt64) -> Int {
      children.indices.firstMatch { children[$0].offsets.upperBound > offset }
    }

    /// The first leaf that ends after `offset`.
    func leaf(endingAfter offset: UInt64) -> Node? {
      guard offsets.upperBound > offset else { return nil }
      var node: Node = self
      while node.height > 0 { node = node.children[node.place(endingAfter: offset)] }
      return node
    }
  }

  /// The runs that are still to be added to a vector.
  struct NewRuns {
    private var rest: Runs
    private let range: Range<UInt64>
    private var first: Run?

    init(_ vector: DeletionVector, in range: Range<UInt64>) {
      (rest, self.range) = (vector.runs(from: range.lowerBound), range)
      advance()
    }

    /// The first offset of the next run; `.max` if there is none.
    var start: UInt64 { first?.offsets.lowerBound ?? .max }

    /// Removes the next run, if it begins before `limit`.
    mutating func take(before limit: UInt64) -> Run? {
      guard start < limit else { return nil }
      defer { advance() }
      return first
    }

    private mutating func advance() {
      first = rest.next()?.clamped(to: range)
      if first?.count == 0 { first = nil }
    }
  }

  /// Joins ascending runs and whole subtrees into a tree. Only the last node of each height can be less than a quarter full.
  struct Builder {
    /// The runs that are in no leaf yet.
    private var runs: [Run] = []
    /// By height: the nodes that have no parent yet. Higher ones have lower offsets.
    private var open: [[Node]] = []

    mutating func add(_ run: Run) {
      guard run.count > 0 else { return }
      if let last = runs.last?.offsets, run.offsets.lowerBound <= last.upperBound {
        precondition(
          run.offsets.lowerBound >= last.lowerBound, "the run \(run.offsets) follows \(last)")
        let rest: Run = run.clamped(to: last.upperBound..<UInt64.max)
        runs[runs.count - 1].offsets = last.lowerBound..<rest.offsets.upperBound
        return runs[runs.count - 1].bytes &+= rest.bytes
      }
      if runs.count == 2 * Node.maxRuns { closeLeaf(Node.maxRuns) }
      if runs.capacity == 0 { runs.reserveCapacity(24) }
      runs.append(run)
    }

    /// Adds a node's runs, and those new ones that begin before `limit`, where the next node begins.
    mutating func add(_ node: Node, merging new: inout NewRuns, before limit: UInt64) {
      if new.start >= limit, addWhole(node) { return }
      guard node.height == 0 else {
        for (place, child) in node.children.enumerated() {
          let isLast: Bool = place + 1 == node.children.count
          add(
            child, merging: &new,
            before: isLast ? limit : node.children[place + 1].offsets.lowerBound)
        }
        return
      }
      for run in Runs(of: node) {
        while let earlier = new.take(before: run.offsets.lowerBound) { add(earlier) }
        add(run)
      }
      while let later = new.take(before: limit) { add(later) }
    }

    /// Adds a node's offsets from `start` on.
    mutating func add(_ node: Node, from start: UInt64) {
      guard node.offsets.upperBound > start else { return }
      if node.offsets.lowerBound >= start, addWhole(node) { return }
      for child in node.children { add(child, from: start) }
      guard node.height == 0 else { return }
      for run in Runs(of: node, from: start) { add(run.clamped(to: start..<UInt64.max)) }
    }

    /// Returns the root.
    mutating func finish() -> Node? {
      if open.isEmpty, runs.count <= Node.maxRuns { return runs.isEmpty ? nil : Node(runs[...]) }
      closeLeaves()
      var height: Int = 0
      while height + 1 < open.count || open[height].count > 1 {
        closeParents(of: height)
        height += 1
      }
      return open[height][0]
    }

    /// Returns false if the node has to be joined with what precedes it.
    private mutating func addWhole(_ node: Node) -> Bool {
      if let last = runs.last {
        guard last.offsets.upperBound < node.offsets.lowerBound, runs.count >= Node.maxRuns / 4
        else { return false }
        closeLeaves()
      }
      for height in 0..<node.height where height < open.count && !open[height].isEmpty {
        guard open[height].count >= Node.maxChildren / 4 else { return false }
        closeParents(of: height)
      }
      append(node)
      return true
    }

    private mutating func append(_ node: Node) {
      while open.count <= node.height { open.append([]) }
      if open[node.height].count == 2 * Node.maxChildren {
        closeParent(of: node.height, Node.maxChildren)
      }
      if open[node.height].isEmpty { open[node.height].reserveCapacity(Node.maxChildren) }
      open[node.height].append(node)
    }

    private mutating func closeLeaves() {
      if runs.count > Node.maxRuns { closeLeaf(runs.count / 2) }
      if !runs.isEmpty { closeLeaf(runs.count) }
    }

    private mutating func closeLeaf(_ count: Int) {
      append(Node(runs[..<count]))
      runs.removeFirst(count)
    }

    private mutating func closeParents(of height: Int) {
      if open[height].count > Node.maxChildren { closeParent(of: height, open[height].count / 2) }
      if !open[height].isEmpty { append(Node(exchange(&open[height], with: []))) }
    }

    private mutating func closeParent(of height: Int, _ count: Int) {
      append(Node(Array(open[height][..<count])))
      open[height].removeFirst(count)
    }
  }
}
