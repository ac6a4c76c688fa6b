package import ClusterProtocol

/// A member's instance is stored after its name, as in "billing-1#7", because servers of 1.3 would drop a field of its own.
/// No given name has that character.
extension GroupMemberState {
  package var givenName: String { String(name.prefix { $0 != "#" }) }
  /// 0 if the member has named none.
  package var instance: UInt32 { UInt32(name.drop { $0 != "#" }.dropFirst()) ?? 0 }
}

extension GroupJoin {
  var storedName: String { instance == 0 ? memberName : "\(memberName)#\(instance)" }
}
