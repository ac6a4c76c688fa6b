import CommitLog

/// Writes one index file under the name of a draft, and renames it when it is durable.
final class IndexFileWriter<D: Disk> {
  private static var writeBytes: Int { 256 << 10 }
  /// One sync of a whole large file would delay those of the log.
  private static var syncBytes: UInt64 { 4 << 20 }

  private let folder: IndexFolder<D>
  private let name: IndexFileName
  private let file: D.File
  private let page: IndexPage.Encoder = IndexPage.Encoder()
  private var summary: IndexSummary
  /// Finished pages that are not written yet.
  private var pages: [UInt8] = []
  private var written: UInt64 = 0
  private var synced: UInt64 = 0

  /// - Parameter summary: without rows.
  init(_ summary: IndexSummary, in folder: IndexFolder<D>) throws(CommitLogError) {
    let name: IndexFileName = folder.newName(for: summary.log)
    let path: String = folder.path(of: name)
    file = try folder.disk.create(path + IndexFileName.draftSuffix, named: path)
    (self.summary, self.folder, self.name) = (summary, folder, name)
  }

  private var draft: String { folder.path(of: name) + IndexFileName.draftSuffix }

  /// Rows must ascend by their keys.
  func add(_ row: IndexRow) throws(CommitLogError) {
    if page.isEmpty { summary.firstKeys.append(row.key) }
    page.add(row)
    summary.rows += 1
    guard page.isFull else { return }
    finishPage()
    if pages.count >= Self.writeBytes { try write() }
  }

  func finish() throws(CommitLogError) -> IndexFile<D> {
    if !page.isEmpty { finishPage() }
    pages += summary.encoded
    try write()
    if synced < written { try file.sync() }
    try folder.disk.rename(draft, to: folder.path(of: name))
    return IndexFile(name, summary, in: folder)
  }

  /// Gives the draft's space back. If that fails, too, the next start does it.
  func abandon() { try? folder.disk.remove(draft) }

  private func finishPage() {
    page.finish(seed: name.seed(ofPage: summary.firstKeys.count - 1), into: &pages)
  }

  private func write() throws(CommitLogError) {
    try file.write(pages, at: written)
    written += UInt64(pages.count)
    pages.removeAll(keepingCapacity: true)
    guard written - synced >= Self.syncBytes else { return }
    try file.sync()
    synced = written
  }
}
