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
    var (last, count, isSound): (RowKey?, UInt64, Bool) = (nil, 0, true)
    for page in 0..<pageCount {
      var expected: RowKey? = summary.firstKeys[page]
      do throws(Failure) {
        _ = try read(page..<page + 1, reach: .disk) { row in
          let isNext: Bool = last.map { $0 < row.key } ?? true
          let fits: Bool = expected.take() ?? row.key == row.key && offsets.contains(row.offset)
          (last, count, isSound) = (row.key, count + 1, isSound && isNext && fits)
        }
      } catch {
        throw error.error
      }
    }
    guard isSound, count == summary.rows else {
      throw .corrupt(
        file: name.text, position: 0, offset: offsets.lowerBound,
        what: "the rows of an index file are not in order")
    }
  }
}

extension CommitLogError {
  /// Without the file and its position, and without advice that is meant for damaged records.
  var cause: String { if case .corrupt(_, _, _, let what) = self { what } else { "\(self)" } }
}
