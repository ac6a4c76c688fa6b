internal import Foundation
internal import ReplicaRunner
internal import NIOCore

/// The server cannot listen on its address. The message names the address, the reason and the remedy.
package struct ListenError: Error, CustomStringConvertible {
  package let description: String

  /// - Parameter flag: the flag of the setting with this address.
  init(_ address: PeerAddress, _ error: any Error, flag: String = "--listen") {
    guard let error = error as? IOError else {
      let isUnknown: Bool = error is SocketAddressError || error is SocketAddressError.UnknownHost
      description = "cannot listen on \(address): \(isUnknown ? "unknown host" : "\(error)")"
      return
    }
    let reason = String(cString: strerror(error.errnoCode))
    let remedy =
      switch error.errnoCode {
      case EADDRINUSE: "; is another server running there? Name another port with \(flag)"
      case EACCES: "; ports below 1024 need a privilege"
      case EADDRNOTAVAIL: "; this machine has no such address"
      default: ""
      }
    description = "cannot listen on \(address): \(reason)\(remedy)"
  }
}
