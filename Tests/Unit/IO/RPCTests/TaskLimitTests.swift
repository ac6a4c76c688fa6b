import Testing

@testable import RPC

@Suite struct TaskLimitTests {
  @Test(arguments: [(1, 64), (8, 16)])
  func `a client's calls wait in order, and delay no other client`(loops: Int, limit: Int) {
    let tasks = TaskLimit(eventLoops: loops)
    let key = TaskLimit.Key(subject: [1], path: nil)
    var started: [Int] = []
    let numbers = (0..<2000).compactMap { call in tasks.run(key) { started.append(call) } }
    #expect(numbers.count == limit + TaskLimit.maxWaitingChanges)
    _ = tasks.run(TaskLimit.Key(subject: [2], path: nil)) { started.append(-1) }
    tasks.withdraw(numbers[limit], key)
    tasks.taskEnded(key)
    #expect(started == Array(0..<limit) + [-1, limit + 1])
  }
}
