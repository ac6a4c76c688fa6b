import TextFormats

/// A guard as one word. After the offset and `~` come its keys and tags in base64, each after `k` or `t`, required tags after `w`, and after `n` the number
/// of its records, if that is known. The log, the history and the erasures are last, so that a text that is cut is refused. Dots
/// separate these parts. A guard without keys and tags is only its offset.
extension Guard {
  package var text: String {
    var words: [String] =
      keys.map { "k" + Base64.encode($0) } + tags.map { "t" + Base64.encode($0) }
    guard !words.isEmpty else { return "\(offset)" }
    words += withTags.map { "w" + Base64.encode($0) }
    if records > 0, countedEnd == offset { words.append("n\(records - 1)") }
    return "\(offset)~"
      + (words + [logID, history ?? 0, erasures].map { "\($0)" }).joined(separator: ".")
  }

  package init?(text: String) {
    let parts: [Substring] = text.split(
      separator: "~", maxSplits: 1, omittingEmptySubsequences: false)
    guard let offset = UInt64(parts[0]) else { return nil }
    self.init()
    self.offset = offset
    guard parts.count == 2 else { return }
    let words: [Substring] = parts[1].split(separator: ".", omittingEmptySubsequences: false)
    guard case let numbers = words.suffix(3).compactMap({ UInt64($0) }), numbers.count == 3,
      words.count > 3
    else { return nil }
    if numbers[2] > 0 { (logID, history, erasures) = (numbers[0], numbers[1], numbers[2]) }
    var terms: ArraySlice<Substring> = words.dropLast(3)
    if let last = terms.last, last.first == "n", terms.count > 1 {
      guard let count = UInt64(last.dropFirst()), count < .max else { return nil }
      (records, countedEnd) = (count + 1, offset)
      terms.removeLast()
    }
    for word in terms {
      guard let term = Base64.decode(word.dropFirst()), !term.isEmpty else { return nil }
      switch word.first {
      case "k": keys.append(term)
      case "t": tags.append(term)
      case "w": withTags.append(term)
      default: return nil
      }
    }
  }
}
