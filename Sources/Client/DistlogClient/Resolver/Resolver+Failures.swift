internal import GRPCWire
internal import LogAPI
internal import NIOCore
internal import Protobuf
internal import RPC
internal import TLS

/// Learns from failed requests which server to ask next.
extension Resolver {
  /// Makes the next request go to another server than that of `channel`, which failed or gave no useful response.
  /// Returns the number of other known servers.
  func moveOn(from channel: RPCChannel, _ failure: DistlogError?) -> Int {
    picker.eject(Self.address(of: channel), at: .now)
    if let failure {
      recordFailure(failure, from: channel)
    } else if addresses[current] == Self.address(of: channel) {
      current = (current + 1) % addresses.count
    }
    return addresses.count - 1
  }

  /// Records a failed request: sets the server's backoff, and learns the leader and members from the error's metadata.
  func recordFailure(_ failure: DistlogError, from channel: RPCChannel) {
    let own = Self.address(of: channel)
    noting(failure)
    if failure.awaitsPassword { credentials.token?.expire() }
    // Verify every server again before its next use: others may hang as well.
    verified.removeAll()
    backoffs[own] = Backoff(
      until: .now + (failure.retryAfter ?? Self.firstPause), failure: failure.notWritten)
    // Forget the leader only if it is the failed server: another leader may have been found in the meantime.
    if leader == own { leader = nil }
    if addresses[current] == own { current = (current + 1) % addresses.count }
    // NOT_MEMBER errors list the members in `servers`; NOT_LEADER errors name the leader in `leader_addr`.
    let members = failure.metadata["servers"]?.split(separator: ",") ?? []
    learn(members.compactMap { try? ServerAddress(String($0)) })
    if failure.reason == .notLeader, let text = failure.metadata["leader_addr"],
      let reported = try? ServerAddress(text), reported != own
    {
      learn([reported])
      // Ask the named server first, but do not assume that it still leads: it may just have failed.
      current = addresses.firstIndex(of: reported) ?? current
    }
  }

  /// Asks the other servers whether the leader is no longer the server of `channel`. Remembers the new leader.
  func leadsElsewhere(than channel: RPCChannel) async -> Bool {
    let own = Self.address(of: channel)
    for address in addresses where address != own {
      guard
        let list = try? await list(of: self.channel(to: address), timeout: Self.shortTimeout),
        let reported = list.servers.first(where: \.isLeader),
        let found = try? ServerAddress(reported.rpcAddr), found != own
      else { continue }
      leader = found
      return true
    }
    return false
  }
}
