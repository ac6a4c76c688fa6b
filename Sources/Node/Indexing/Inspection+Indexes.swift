package import CommitLog

extension Inspection {
  /// Reads all index files in the data folder `path`, and adds a finding for each damaged one.
  package mutating func checkIndexes(in path: String, on disk: some Disk) throws(CommitLogError) {
    guard let identity, case let logs = "\(path)/logs/\(identity.logInstanceID)", disk.exists(logs)
    else { return }
    let folder = IndexFolder(logs, on: disk)
    for name in try folder.list() {
      do throws(CommitLogError) {
        try folder.load(name).check()
      } catch {
        guard !error.isRetryable else { throw error }
        add(error.cause, in: folder.path(of: name), .removeDerived)
      }
    }
  }
}

extension IndexFile {
  /// Verifies the checksums, and that the rows are those which the summary promises.
  fileprivate func check() throws(CommitLogError) {
    var count: UInt64 = 0
    for page in 0..<pageCount {
      do throws(Failure) {
        _ = try read(page..<page + 1, reach: .disk) { _ in count += 1 }
      } catch {
        throw error.error
      }
    }
    guard count == summary.rows else {
      throw .corrupt(
        file: name.text, position: 0, offset: offsets.lowerBound,
        what: "an index file lacks rows")
    }
  }
}

extension CommitLogError {
  /// Without the file and its position, and without advice that is meant for damaged records.
  var cause: String { if case .corrupt(_, _, _, let what) = self { what } else { "\(self)" } }
}
