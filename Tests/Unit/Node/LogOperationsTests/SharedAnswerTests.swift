import Synchronization
import Testing

@testable import LogOperations

@Suite(.timeLimit(.minutes(1))) struct SharedAnswerTests {
  /// Computes the answers 1, 2 and so on. Each waits for a call of `letOneGo`.
  private final class Maker: Sendable {
    let answers = SharedAnswer<Int>()
    private let made = Mutex(0)
    private let (permits, permit) = AsyncStream.makeStream(of: Void.self)

    var count: Int { made.withLock { $0 } }

    func letOneGo() { permit.yield() }

    func ask() -> Task<Int?, Never> {
      Task {
        await answers.next { [self] in
          let number = made.withLock { made in
            made += 1
            return made
          }
          for await _ in permits { break }
          return number
        }
      }
    }

    /// Waits until the first answer is being computed, and `waiting` callers wait for the next one.
    func settle(waiting: Int) async {
      while count == 0 || answers.waiting != waiting { await Task.yield() }
    }
  }

  @Test func `callers that ask while an answer is being computed share the next one`() async {
    let maker = Maker()
    let first = maker.ask()
    await maker.settle(waiting: 0)
    let others = (0..<100).map { _ in maker.ask() }
    await maker.settle(waiting: 100)
    maker.letOneGo()
    #expect(await first.value == 1)
    maker.letOneGo()
    for other in others { #expect(await other.value == 2) }
    #expect(maker.count == 2)
  }

  @Test func `a cancelled caller does not wait for the answer that is being computed`() async {
    let maker = Maker()
    let first = maker.ask()
    await maker.settle(waiting: 0)
    first.cancel()
    #expect(await first.value == nil)
    maker.letOneGo()
  }

  @Test func `no answer is computed for cancelled callers`() async {
    let maker = Maker()
    let first = maker.ask()
    await maker.settle(waiting: 0)
    let others = (0..<100).map { _ in maker.ask() }
    await maker.settle(waiting: 100)
    for other in others { other.cancel() }
    for other in others { #expect(await other.value == nil) }
    maker.letOneGo()
    #expect(await first.value == 1)
    let last = maker.ask()
    maker.letOneGo()
    #expect(await last.value == 2)
  }
}
