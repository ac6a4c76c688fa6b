import ClientProgram
import ClusterProtocol
import CommitLog
import Foundation
import JSON
import LogGroup
import LogState
import Observability
import S3
import Settings

extension RestoreCommand {
  func restoreFromBucket() throws {
    let values: SettingValues = try bucket.values()
    guard let configuration = try BucketConfiguration(values) else {
      throw ConfigurationError("bucket.url is not set: give the server's --config, or --bucket-url")
    }
    let store: any ObjectStore = try configuration.openStore()
    do {
      let markers: [RestoreMarker] = try restorePoints(in: store, url: configuration.url)
      guard !list, let marker = markers.last else { return show(markers) }
      try restore(
        RestorePoint("\(marker.manifest)", in: store, allowsLostPacks: allowLostObjects),
        into: dataDir ?? values["node.dataDir"].text)
    } catch let error
      where error is RestorePoint.Fault || (error as? CommitLogError)?.isRemote == true
      || (error as? ObjectStoreError)?.kind == .missing
    {
      let rest: String =
        (error as? RestorePoint.Fault)?.isOfPacks == true
        ? "; --allow-lost-objects restores the other records" : ""
      throw ProgramFailure(
        .localIO, code: "BUCKET_DAMAGED", "this restore point cannot be used: \(error)",
        hint: "--list shows the restore points, and --at takes an earlier one" + rest)
    }
  }

  /// Those up to the time `at`, oldest first. Throws if there are none.
  private func restorePoints(in store: any ObjectStore, url: String) throws -> [RestoreMarker] {
    let all: [RestoreMarker] = try RestoreMarker.all(in: store)
    guard let oldest = all.map(\.time).min() else {
      throw ProgramFailure(
        .localIO, code: "NO_RESTORE_POINT", "\(url) has no restore point",
        hint: "bucket.url must have the same prefix as on the servers")
    }
    let limit: UInt64 = at.flatMap(TimePoint.parse)?.resolved(now: logOptions.clock()) ?? .max
    guard oldest <= limit else {
      throw ProgramFailure(
        .localIO, code: "NO_RESTORE_POINT",
        "there is no restore point at or before \(CalendarTime.format(limit)); the oldest is of \(CalendarTime.format(oldest))"
      )
    }
    return all.filter { $0.time <= limit }
  }

  private func show(_ markers: [RestoreMarker]) {
    var table: Table = Table([("TIME", .left), ("ENTRY", .right), ("OWNER", .right)])
    var lines: String = ""
    for marker in markers {
      table.add([CalendarTime.format(marker.time), "\(marker.index)", "\(marker.manifest.owner)"])
      var object: JSONObject = JSONObject()
      object.set("time", CalendarTime.format(marker.time))
      object.set("index", marker.index)
      object.set("owner", marker.manifest.owner)
      object.set("manifest", marker.manifest.description)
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
    let records: UInt64 = state.logs.all.reduce(
      state.tail.nextOffset - min(state.start.offset, state.tail.nextOffset)
    ) { $0 + $1.records }
    Exit.write(
      "\(dryRun ? "checked" : "restored") \(CalendarTime.format(manifest.time)), entry \(manifest.lastIndex): "
        + "\(RecordsText.count(records)), \(manifest.bytes) bytes in the bucket, from cluster \(manifest.cluster)\n"
    )
    for fault in point.lostPacks {
      note("Warning: \(fault). Its records are counted above, but reads of them fail.")
    }
    guard !dryRun else { return }
    note(
      "Start a server on \(folder), with the same bucket.url. It only reads the bucket; unless this is a drill, "
        + "run `distlog-client bucket take-over --yes`.")
  }
}
