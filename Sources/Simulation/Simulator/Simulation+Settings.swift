import CommitLog
import GroupCoordinator
import Maintenance
import Raft
import ReplicaSetup
import Replication
import SimulatedDisk

/// The settings with which a simulated server starts.
extension Simulation {
  func settings(_ node: Int) -> Replica<SimulatedDisk>.Settings {
    var settings = Replica<SimulatedDisk>.Settings()
    settings.log.segmentBytes = plan.conditions.segmentBytes
    settings.log.indexBytes = 12 * 256
    settings.log.reserveStep = plan.conditions.segmentBytes / 4
    settings.log.retention.bytes = plan.conditions.retentionBytes
    settings.appendBytes = plan.conditions.appendBytes
    settings.fullDiskRetry = 50_000_000
    settings.maintenance.retentionInterval = plan.conditions.looksAfter
    settings.maintenance.heldBackGrace = Plan.second / 2
    settings.raft.electionTimeout = plan.conditions.electionTimeout
    settings.raft.windowMessages = 8
    if draws.has(.waivers) {
      settings.raft.writesBeforeWaiver = draws.choice("writes before a waiver", among: [0, 1, 2])
    }
    (settings.ownWriteGrace, settings.pacePeriod) = (draws.ownWriteGrace, draws.pacePeriod)
    settings.raft.repeatedEntries = plan.conditions.repeatedEntries
    settings.log.clock = { [clock = nodes[node].clock] in clock.now }
    settings.log.retention.age = plan.conditions.retentionAge
    let identity = LogIdentity(
      clusterID: UniqueID(high: 7, low: 7),
      storageID: UniqueID(high: id(node).high, low: id(node).low),
      logInstanceID: UniqueID(high: 9, low: 9))
    settings.log.decoder = LineBatch()
    settings.log.codec = RunLengthCodec()
    settings.log.store = bucket?.clients[node]
    settings.maintenance.localBytes = localBytes(node)
    settings.maintenance.checkedBytesPerDay = bucket?.checkedBytesPerDay ?? 0
    settings.log.newIdentity = { identity }
    settings.upgradeDelay = startsUpgraded ? 0 : 2_000_000_000
    settings.promotionDelay = 500_000_000
    settings.forwardBytes = 64
    if ![.topics, .guards].contains(verdict.profile), !verdict.profile.hasQueues,
      !verdict.profile.hasKeyedLogs
    {
      settings.sequenceLimits = SequenceClients.limits
    }
    var groups = GroupLimits()
    groups.offsetRetention = KafkaBatchJob.retention
    settings.useCoordinators(groups: groups, queues: QueueClients.limits(draws))
    settings.maintenance.packs = draws.has(.packs) || hasFiniteDisks
    settings.maintenance.packAfter = draws.packAfter
    settings.maintenance.compaction = compactionSettings
    settings.maintenance.freeSpace = Self.spaceMarks
    // The checks of other profiles expect that holds never end.
    settings.maintenance.retainsWhenFull = verdict.profile != .holds
    settings.mayCreate = { _, log in log == NamedClients.names[0] }
    if !draws.has(.differentRetentions) {
      // No entry has to store what all servers have.
      settings.standardRetention = settings.retention
    } else if node != draws.number("longest retention", below: options.nodes) {
      settings.log.retention.age /= 4
    }
    if nodes[node].isOldVersion { settings.featureLevel = oldLevel }
    return settings
  }
}
