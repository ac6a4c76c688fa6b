import CommitLog
import Raft
import Testing

@testable import Maintenance

@Suite struct PackFetcherTests {
  @Test func `only a failure that fetching cannot cure delays the next request`() {
    let (own, other) = (NodeID(low: 1), NodeID(low: 2))
    let failures: [CommitLogError?] = [nil, .incomplete(entries: 1...5), .invalidPieces]
    let requests = failures.map { failure in
      var fetcher = PackFetcher(of: own)
      fetcher.answered(Pieces(6...7, asOfIndex: 7))
      _ = fetcher.takeForRun()
      let result = PackingResult(wanted: 8...9, failure: failure)
      return fetcher.request(after: result, members: [own, other], leader: other).count
    }
    #expect(requests == [1, 1, 0])
  }
}
