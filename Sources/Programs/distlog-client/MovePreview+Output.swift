import ClientProgram
import DistlogClient
import JSON

extension MovePreview {
  /// Completes "it will ...". One slot or partition may skip records while another repeats some, so both are always named.
  var text: String {
    let about: String = isEstimate ? "about " : ""
    let failed: String = blockers == 0 ? "" : " (\(blockers) failed or put off)"
    return
      "skip \(about)\(RecordsText.count(skipped))\(failed) and repeat \(about)\(RecordsText.count(repeated))"
  }

  func add(to object: inout JSONObject) {
    object.set("skippedRecords", skipped)
    object.set("repeatedRecords", repeated)
    object.set("estimated", isEstimate)
  }
}
