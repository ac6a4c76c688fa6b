import ClusterProtocol
import LogState
import Maintenance
import Raft
import CommitLog
import Replication
import SimulatedDisk

/// Bit rot in the files of a running node, except at the end of its log, which the fault `damageTail` covers.
extension Simulation {
  private static let store = ".store"

  /// Whether this node may have damaged files. Only one node per run may, so that the others have what it loses.
  func mayRot(_ node: Int) -> Bool { rottenNode == node }

  mutating func rot(_ node: Int) {
    guard rottenNode ?? node == node, nodes[node].isUp, isHeldElsewhere(node) else { return }
    rottenNode = node
    let disk = nodes[node].disk
    let newest = disk.newestStore
    let files = disk.paths.filter { path in
      path != newest && Simulation.rots.contains { path.hasSuffix($0) }
    }
    guard !files.isEmpty else { return }
    let file = files[diskRandom.below(files.count)]
    if file.hasSuffix(Simulation.checkpoint), diskRandom.oneIn(2) { return rotCheckpoints(node) }
    // `meta` and `hardstate` hold their contents twice. Damage only the first copy, which must do no harm.
    let hasSlots = file.hasSuffix("meta") || file.hasSuffix("hardstate")
    disk.rot(file, within: hasSlots ? 0..<64 : 0..<Int.max, &diskRandom)
    note("n\(node + 1) has damage in \(file)")
  }

  private static let checkpoint = "checkpoint"
  private static let rots = [store, ".pack", ".index", checkpoint, "meta", "hardstate", "manifest"]

  /// Damages both copies of all checkpoints. Only the node's memory and the other nodes still have the state.
  private mutating func rotCheckpoints(_ node: Int) {
    let disk = nodes[node].disk
    for path in disk.paths where path.hasSuffix(Simulation.checkpoint) {
      for copy in [0, disk.bytes(of: path).count / 2] {
        disk.rot(path, within: copy..<copy + 16, &diskRandom)
      }
    }
    nodes[node].hasLostCheckpoints = true
    note("n\(node + 1) has damage in all checkpoints")
  }

  /// Starts the repair of a damaged segment that a running node has detected.
  mutating func foundDamage(_ node: Int, _ error: CommitLogError) {
    guard case .corrupt(let file, _, _, _) = error, file.hasSuffix(Simulation.store) else { return }
    let isUnderWay = nodes[node].diskWork.contains { work in
      if case .repair(file) = work { return true }
      return false
    }
    if !isUnderWay { addDiskWork(.repair(file: file), node) }
  }

  /// Lets the running node find all its damage. Unlike `repairAll`, its own repair can use the bucket.
  mutating func scrub() {
    guard let node = rottenNode, let replica = nodes[node].replica else { return }
    for path in nodes[node].disk.paths {
      try? replica.engine.checkPack(path)
      if path.hasSuffix(Simulation.store) { addDiskWork(.repair(file: path), node) }
    }
  }

  /// Repairs the damage that is left at the end of a run.
  mutating func repairAll() {
    guard let node = rottenNode, let replica = nodes[node].replica else { return }
    for path in nodes[node].disk.paths where path.hasSuffix(Simulation.store) {
      repair(node, replica, file: path)
    }
    if draws.has(.packs) { repairPacks(node, replica) }
  }

  /// Replaces the damaged entries of a segment with copies from other nodes, as `FaultRepair` does on a server.
  mutating func repair(_ node: Int, _ replica: Replica<SimulatedDisk>, file: String) {
    replica.engine.noteCommitted(replica.applied.tail.nextIndex - 1)
    do throws(CommitLogError) {
      while case let faults = try replica.engine.faults(inFile: file), let last = faults.last {
        guard let (fault, frames) = frames(for: faults, except: node) else {
          guard last.index <= max(removedIndex(except: node), packedIndex(except: node)) else {
            return note("n\(node + 1) waits for entries that replace \(faults)")
          }
          if try keepState(node, replica, behind: last), last.index > removedIndex(except: node) {
            replica.maintenance.replaceByPack(last.index, at: replica.now)
          }
          return setTimer(node)
        }
        guard try replica.engine.repair(fault, frames) > 0 else {
          return oracle.fail("entries of other nodes cannot replace \(fault) of n\(node + 1)")
        }
        verdict.repairs += 1
      }
    } catch {
      // The disk failed, which stops the node.
      guard case .io = error else { return oracle.fail("repair of n\(node + 1) failed: \(error)") }
    }
  }

  /// Saves another node's state, so that retention can remove a segment whose damage no node can repair.
  /// - Returns: whether this node has the state now.
  private mutating func keepState(
    _ node: Int, _ replica: Replica<SimulatedDisk>, behind fault: SegmentFault
  ) throws(CommitLogError) -> Bool {
    guard let request = replica.disk.checkpointer.stateRequest(behind: fault.index) else {
      return true
    }
    for other in others(node) {
      guard let state = state(request, of: other), try replica.disk.checkpointer.keep(state) else {
        continue
      }
      verdict.removals += 1
      return true
    }
    return false
  }

  private func state(_ request: StateRequest, of other: Int) -> ReplicatedState? {
    guard let replica = nodes[other].replica, nodes[other].pausedUntil <= now else { return nil }
    return try? replica.disk.checkpointer.answer(
      request, applied: replica.applied.tail.nextIndex - 1)
  }

  /// Index of the last entry that is removed from the log, according to the reachable nodes.
  private func removedIndex(except node: Int) -> UInt64 {
    others(node).compactMap { other in
      nodes[other].pausedUntil <= now ? nodes[other].replica?.applied.start.index : nil
    }.max() ?? 0
  }

  /// Index of the last entry that a reachable node has packed.
  private func packedIndex(except node: Int) -> UInt64 {
    others(node).compactMap { other in
      nodes[other].pausedUntil <= now ? nodes[other].replica?.engine : nil
    }.filter { $0.packs.allSatisfy(\.isSound) }.map { min($0.lastPacked, $0.firstIndex - 1) }.max()
      ?? 0
  }

  /// The first of these faults that another node can repair, with that node's copies of the entries.
  private func frames(
    for faults: [SegmentFault], except node: Int
  ) -> (SegmentFault, StoredFrames)? {
    for fault in faults {
      if let frames = frames(for: fault, except: node) { return (fault, frames) }
    }
    return nil
  }

  /// Committed entries of another node that replace the damaged ones; nil if no reachable node has them.
  private func frames(for fault: SegmentFault, except node: Int) -> StoredFrames? {
    for other in others(node) {
      guard let replica = nodes[other].replica, nodes[other].pausedUntil <= now else { continue }
      let last = min(replica.applied.tail.nextIndex, fault.end?.index ?? .max) - 1
      guard fault.index <= last,
        let frames = try? replica.engine.frames(
          from: fault.index, through: last, maxBytes: 1 << 20), !frames.isEmpty
      else { continue }
      return frames
    }
    return nil
  }

  /// Repairs a node that has lost its checkpoints with another node's state, as `transferState` does on a server. If no
  /// node can send its state now, the next start tries again.
  mutating func repairState(_ node: Int) {
    do throws(CommitLogError) {
      let log = try LogEngine.ofReplica(
        "/data", disk: nodes[node].disk, options: settings(node).log)
      for other in others(node) {
        guard let state = state(log.stateRequest, of: other), try log.install(state) else {
          continue
        }
        verdict.repairs += 1
        break
      }
      try log.close()
    } catch {
      oracle.fail("n\(node + 1) cannot install the state of another node: \(error)")
    }
  }

  /// Repairs a data folder that cannot be opened, before the node starts. If no node can help now, the next start tries
  /// again. Returns false if this kind of damage cannot be repaired.
  mutating func repairFolder(_ node: Int) -> Bool {
    do throws(CommitLogError) {
      let repairer = try FolderRepairer("/data", disk: nodes[node].disk)
      var faults = try repairer.faults()
      var tried: SegmentFault?
      guard !faults.isEmpty else { return false }
      while let last = faults.last {
        if let (fault, frames) = frames(for: faults, except: node) {
          guard try repairer.repair(fault, frames) > 0, fault != tried else { return false }
          tried = fault
          verdict.repairs += 1
        } else if last.index > max(removedIndex(except: node), packedIndex(except: node)) {
          note("n\(node + 1) waits for entries that replace \(faults)")
          return true
        } else if try !repairer.removeSegments(through: removedIndex(except: node)) {
          try installState(node, repairer, behind: last)
          return true
        } else {
          verdict.removals += 1
        }
        faults = try repairer.faults()
      }
      return true
    } catch {
      return false
    }
  }

  private mutating func installState(
    _ node: Int, _ repairer: FolderRepairer<SimulatedDisk>, behind fault: SegmentFault
  ) throws(CommitLogError) {
    let request = try repairer.stateRequest(behind: fault)
    for other in others(node) {
      guard let state = state(request, of: other) else { continue }
      let use = try repairer.goOn(from: state)
      guard use != .refused else { continue }
      verdict.removals += 1
      guard use == .replaced else { return }
      // The node lost entries that it had acknowledged, and starts in doubt.
      nodes[node].damagedLog = nodes[node].durableLog
      damaged[node] = true
      return
    }
  }
}
