import CommitLog
import Raft
import Testing

@testable import Maintenance

@Suite struct PackFetcherTests {
  @Test(arguments: [CommitLogError.incomplete(entries: 1...5), .invalidPieces], [false, true])
  func `a failure delays the next request only if the last answer was not stored`(
    failure: CommitLogError, isStored: Bool
  ) {
    let (own, other) = (NodeID(low: 1), NodeID(low: 2))
    var fetcher = PackFetcher(of: own)
    fetcher.answered(Pieces(6...7, asOfIndex: 7))
    _ = fetcher.takeForRun()
    let result = PackingResult(wanted: 8...9, hasDroppedFetched: !isStored, failure: failure)
    let requests = fetcher.request(after: result, members: [own, other], leader: other)
    #expect(requests.count == (isStored ? 1 : 0))
  }
}
