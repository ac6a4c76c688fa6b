package import ClusterProtocol
package import Raft
package import CommitLog

/// A data folder's progress in joining or forming a cluster.
package struct BootstrapState: Equatable, Sendable {
  package enum Phase: String, Sendable {
    /// The folder belongs to no cluster, and has not agreed to become part of one.
    case alone
    /// The server has agreed to be an initial member of a new cluster, which may not exist yet.
    case accepted
    /// The cluster exists with this server as an initial member. Its log in this folder is being created.
    case forming = "founding"
    /// The server is joining an existing cluster. Its log in this folder is being created.
    case joining
    /// The folder contains the log of its cluster.
    case member
  }

  package var phase: Phase
  /// The data folder's id, which is also the server's Raft id.
  package var storageID: UniqueID
  /// The cluster that the server belongs to, or has agreed to belong to; nil in the phase `alone`.
  package var initialCluster: InitialCluster?
  /// The folder's earlier ids, each with its cluster. The only entry in `members` is this server with the earlier id.
  package var former: [InitialCluster]

  package init(
    _ phase: Phase, _ storageID: UniqueID, _ initialCluster: InitialCluster? = nil,
    former: [InitialCluster] = []
  ) {
    self.phase = phase
    self.storageID = storageID
    self.initialCluster = initialCluster
    self.former = former
  }

  /// The state for a fresh start: a new id without a cluster. The old id moves to `former` with its cluster, or with a
  /// random cluster id that is never used, so that no cluster can form with the old id.
  package var anew: BootstrapState {
    var former = former
    let earlier = Member(NodeID(storageID), name: "", address: "", isLearner: false)
    former.append(
      InitialCluster(
        clusterID: initialCluster?.clusterID ?? "\(UniqueID.random())",
        logID: initialCluster?.logID ?? "\(UniqueID.random())", members: [earlier]))
    return BootstrapState(.alone, .random(), former: former)
  }
}

/// The file `formation`, which stores a `BootstrapState` as text with a checksum. Each write replaces the whole file.
///
/// Earlier versions ran single servers without this file. Such a server becomes the only member of a cluster.
package struct BootstrapFile<D: Disk> {
  /// Newest format of the file. A file without a feature level has format 1, which earlier versions can read.
  private static var format: Int { 2 }
  private let folder: String
  private let path: String
  private let disk: D

  package init(in folder: String, disk: D) {
    self.folder = folder
    self.disk = disk
    path = folder + "/formation"
  }

  /// Reads the file and verifies its checksum. Returns nil if the file does not exist.
  package func read() throws(CommitLogError) -> BootstrapState? {
    guard disk.exists(path) else { return nil }
    let file = try disk.open(path)
    let size = try file.size()
    guard size < 64 << 10 else { throw damaged("the file is too large (\(size) bytes)") }
    let bytes = try file.readBytes(Int(size), at: 0)
    let lines = String(decoding: bytes, as: UTF8.self).split(
      separator: "\n", omittingEmptySubsequences: false)
    guard lines.count >= 6, lines[0] == "distlog formation" else {
      throw damaged("the first line is not \"distlog formation\"")
    }
    guard let format = Int(field("format", lines[1])) else { throw damaged("no format number") }
    guard (1...Self.format).contains(format) else {
      throw .unsupportedFormat(file: path, found: format, supported: Self.format)
    }
    guard let phase = BootstrapState.Phase(rawValue: field("phase", lines[2])),
      let storage = UniqueID(field("storage", lines[3]))
    else { throw damaged("the phase or the storage id is invalid") }
    var state = BootstrapState(phase, storage)
    if phase != .alone {
      guard lines.count >= 9 else { throw damaged("the file is incomplete") }
      var initialCluster = InitialCluster(
        clusterID: field("cluster", lines[4]), logID: field("log", lines[5]),
        time: UInt64(field("time", lines[6])) ?? 0)
      for line in lines[7...] where line.hasPrefix("member ") {
        guard let member = Self.member(line) else { throw damaged("a \"member\" line is invalid") }
        initialCluster.members.append(member)
      }
      for line in lines where line.hasPrefix("level ") {
        initialCluster.featureLevel = UInt32(field("level", line)) ?? 0
      }
      state.initialCluster = initialCluster
    }
    for line in lines where line.hasPrefix("former ") {
      let words = line.split(separator: " ").map { UniqueID(String($0)) }
      guard words.count == 4, let id = words[1], let cluster = words[2], let log = words[3] else {
        throw damaged("a \"former\" line is invalid")
      }
      let earlier = Member(NodeID(id), name: "", address: "", isLearner: false)
      state.former.append(
        InitialCluster(clusterID: "\(cluster)", logID: "\(log)", members: [earlier]))
    }
    guard bytes == Array(Self.text(state).utf8) else { throw damaged("wrong checksum") }
    return state
  }

  /// Replaces the file; durable on return.
  package func write(_ state: BootstrapState) throws(CommitLogError) {
    let new = path + ".new"
    let file = try disk.create(new)
    try file.write(Array(Self.text(state).utf8), at: 0)
    try file.sync()
    try disk.rename(new, to: path)
    try disk.syncFolder(folder)
  }

  private static func text(_ state: BootstrapState) -> String {
    let level = state.initialCluster?.featureLevel ?? 0
    var lines = [
      "distlog formation", "format \(level == 0 ? 1 : format)", "phase \(state.phase.rawValue)",
      "storage \(state.storageID)",
    ]
    if let initialCluster = state.initialCluster {
      lines += [
        "cluster \(initialCluster.clusterID)", "log \(initialCluster.logID)",
        "time \(initialCluster.time)",
      ]
      for member in initialCluster.members {
        lines.append("member \(UniqueID(member.id)) \(member.address) \(member.name)")
      }
    }
    if level > 0 { lines.append("level \(level)") }
    for initialCluster in state.former {
      for earlier in initialCluster.members {
        lines.append(
          "former \(UniqueID(earlier.id)) \(initialCluster.clusterID) \(initialCluster.logID)")
      }
    }
    let text = lines.joined(separator: "\n") + "\n"
    return text + "crc32c \(CRC32C.checksum(Array(text.utf8)))\n"
  }

  private static func member(_ line: Substring) -> Member? {
    let words = line.split(separator: " ")
    guard words.count == 4, let id = UniqueID(String(words[1])) else { return nil }
    return Member(
      NodeID(id), name: String(words[3]), address: String(words[2]), isLearner: false)
  }

  private func field(_ name: String, _ line: Substring) -> String {
    line.hasPrefix(name + " ") ? String(line.dropFirst(name.count + 1)) : ""
  }

  private func damaged(_ what: String) -> CommitLogError {
    .corrupt(file: path, position: 0, offset: 0, what: "\(what); \(CommitLogError.remedy)")
  }
}

extension NodeID {
  package init(_ id: UniqueID) { self.init(high: id.high, low: id.low) }
}

extension UniqueID {
  package init(_ node: NodeID) { self.init(high: node.high, low: node.low) }
}
