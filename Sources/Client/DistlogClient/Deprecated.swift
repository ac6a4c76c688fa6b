// Declarations of version 0.3.

extension ServerList.Server {
  /// The server's availability zone. Servers report none, so it is empty.
  @available(*, deprecated, message: "servers report no zone")
  public var zone: String {
    get { storedZone }
    set { storedZone = newValue }
  }
}
