import ClientProgram
import ClusterProtocol
import CommitLog
import Foundation
import JSON
import LogAPI
import Replication
import LogState
import Observability
import S3
import Settings

extension RestoreCommand {
  /// Nil if `--check-bytes` is invalid.
  var checkedBytes: UInt64? {
    guard let checkBytes else { return 1 << 30 }
    return checkBytes == "all" ? .max : ByteCountText.parse(checkBytes)
  }

  func restoreFromBucket() throws {
    let values: SettingValues = try bucket.values()
    guard let configuration = try BucketConfiguration(values) else {
      throw ConfigurationError("bucket.url is not set: give the server's --config, or --bucket-url")
    }
    let store: S3Store = try configuration.openStore()
    for warning in store.warnings { note("Warning: \(warning).") }
    let choices: RestoreChoices = try RestoreChoices(in: store)
    let markers: [RestoreMarker] = try wanted(of: choices.points, url: configuration.url)
    guard !list, let marker = markers.last else { return show(markers, choices) }
    guard choices.disputed.isEmpty || point != nil else {
      throw ProgramFailure(
        .precondition, code: .bucketDisputed,
        "clusters on copies of the same data folders may have written to \(configuration.url). Their last restore points are "
          + choices.disputed.map(\.text).joined(separator: "; "),
        hint:
          "name one with --point; a copy that has started at new addresses has the higher first number"
      )
    }
    for kept in choices.kept where kept != marker {
      note(
        "Warning: a take-over has kept another cluster's restore point \(kept.text). `--point \(kept.name)` restores that."
      )
    }
    let (found, verified): (RestorePoint, UInt64) = try RestorePoint.checked(
      marker, in: store, allowsLostPacks: allowLostObjects, reading: dryRun ? checkedBytes : nil,
      hint: "--list shows the other restore points, which often need the same object")
    try checkErasures(after: found, marker, among: choices.points, in: store)
    try restore(found, into: dataDir ?? values["node.dataDir"].text)
    guard dryRun, verified < found.manifest.bytes, found.lostPacks.isEmpty else { return }
    note(
      "The newest \(ByteCountText.format(verified)) were read. The other objects exist with their sizes; `--check-bytes all` reads them, too."
    )
  }

  /// Throws if a later restore point shows erasures that the chosen one lacks, unless the user has accepted that. The last point
  /// of each owner has all erasures of that owner, so earlier ones are read only if it is damaged.
  private func checkErasures(
    after point: RestorePoint, _ marker: RestoreMarker, among all: [RestoreMarker],
    in store: any ObjectStore
  ) throws {
    var owners: Set<UInt64> = []
    for later in all.reversed() where later.time >= marker.time && later != marker {
      guard !owners.contains(later.manifest.owner),
        let state = try RestorePoint.state(of: later, in: store)
      else { continue }
      owners.insert(later.manifest.owner)
      guard point.state.lacksErasures(of: state) else { continue }
      let text: String =
        "records were erased between the restore points \(marker.name) and \(later.name), and this restore brings them back"
      guard !allowErasedRecords else { return note("Warning: \(text). Erase them again.") }
      throw ProgramFailure(
        .precondition, code: .undoesErasure, text,
        hint:
          "restore a later point; or add --allow-erased-records, and erase them again before clients connect"
      )
    }
  }

  /// Those that `--at` and `--point` allow, oldest first. Throws if there are none.
  private func wanted(of all: [RestoreMarker], url: String) throws -> [RestoreMarker] {
    guard let oldest = all.map(\.time).min() else {
      throw ProgramFailure(
        .localIO, code: .noRestorePoint, "\(url) has no restore point",
        hint: "bucket.url must have the same prefix as on the servers")
    }
    if let point {
      guard let named = all.last(where: { $0.name == point || "\($0.manifest)" == point }) else {
        throw ProgramFailure(
          .localIO, code: .noRestorePoint,
          "\(url) has no restore point \(point.debugDescription)",
          hint: "--list shows their names")
      }
      return [named]
    }
    let limit: UInt64 = at.flatMap(TimePoint.parse)?.resolved(now: logOptions.clock()) ?? .max
    guard oldest <= limit else {
      throw ProgramFailure(
        .localIO, code: .noRestorePoint,
        "there is no restore point at or before \(CalendarTime.format(limit)); the oldest is of \(CalendarTime.format(oldest))"
      )
    }
    return all.filter { $0.time <= limit }
  }

  private func show(_ markers: [RestoreMarker], _ choices: RestoreChoices) {
    var table = Table([
      ("TIME", .left), ("ENTRY", .right), ("OWNER", .right), ("NAME", .left), ("", .left),
    ])
    var lines: String = ""
    let kept: [RestoreMarker] = choices.kept
    for marker in markers {
      let (isKept, isDisputed): (Bool, Bool) = (
        kept.contains(marker), choices.disputed.contains(marker)
      )
      table.add([
        CalendarTime.format(marker.time), "\(marker.index)", "\(marker.manifest.owner)",
        marker.name,
        isKept ? "kept" : isDisputed ? "disputed" : "",
      ])
      var object: JSONObject = JSONObject()
      object.set("time", CalendarTime.format(marker.time))
      object.set("index", marker.index)
      object.set("owner", marker.manifest.owner)
      object.set("manifest", marker.manifest.description)
      object.set("name", marker.name)
      object.set("kept", isKept)
      object.set("disputed", isDisputed)
      lines += object.text + "\n"
    }
    Exit.write(output == .json ? lines : table.text)
  }

  private func restore(_ point: RestorePoint, into folder: String) throws {
    if !dryRun {
      guard !folder.isEmpty else {
        throw ConfigurationError(
          "node.dataDir is not set: name the new data folder with --data-dir")
      }
      FolderOwner.becomeOwner(ofNew: folder)
      try point.restore(
        into: folder, disk: LinuxDisk(), options: logOptions, keepsClusterID: keepClusterId)
      LogSink.standardError.flush(seconds: 1)
    }
    let (manifest, state): (Manifest, ReplicatedState) = (point.manifest, point.state)
    let records: UInt64 =
      state.logs.records + state.tail.nextOffset - min(state.start.offset, state.tail.nextOffset)
    Exit.write(
      "\(dryRun ? "checked" : "restored") \(CalendarTime.format(manifest.time)), entry \(manifest.lastIndex): "
        + "\(RecordsText.count(records)), \(manifest.bytes) bytes in the bucket, from cluster \(manifest.cluster)\n"
    )
    guard !dryRun else { return }
    note(
      "No records were read; --dry-run checks them. Start a server on \(folder), with the same bucket.url. It only reads the bucket; unless this is a drill, "
        + "run `distlog-client bucket take-over --yes`.")
  }
}
