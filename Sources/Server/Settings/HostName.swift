/// The syntax of DNS names.
package enum HostName {
  /// False for an IP address. Underscores are allowed, because the names of containers have them.
  package static func isValid(_ text: String) -> Bool {
    text.utf8.count <= 253 && text.contains(where: \.isLetter)
      && text.split(separator: ".", omittingEmptySubsequences: false).allSatisfy { label in
        !label.isEmpty && label.allSatisfy(AgentConfiguration.isOfName)
      }
  }
}
