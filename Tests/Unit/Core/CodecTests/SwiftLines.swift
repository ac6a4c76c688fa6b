import ClusterProtocol
import Protobuf

/// Fields whose Swift property has another name, in lower case.
private let renamed = [
  "founding": "initialcluster", "further_partition": "isinfurtherpartition",
  "disputed": "isdisputed", "check_bucket": "checksbucket",
  "turn": "receipt", "previous_turn": "previousreceipt", "finding": "number",
]

/// The computed properties, which a `Mirror` does not show.
private func computed(of message: any ProtobufMessage) -> [String: Any] {
  if let state = message as? BucketState {
    return ["voters": state.notes.voters, "damaged": state.notes.damaged]
  }
  if let list = message as? RetentionGraces { return ["graces": list.all] }
  guard let slot = message as? GroupSlotState else { return [:] }
  return [
    "isrejected": slot.isRejected, "followssuccess": slot.followsSuccess, "strikes": slot.strikes,
    "failingms": slot.failingMs, "failedat": slot.failedAt, "retryat": slot.retryAt,
    "redriven": slot.redriven, "redriveend": slot.redriveEnd, "struckin": slot.struckIn,
    "struckend": slot.struckEnd, "succeededin": slot.succeededIn,
  ]
}

/// The same lines as `CMessage.lines`, from the properties of a Swift message.
/// Properties are found by field name. This detects a property that is read and written with
/// the number of another field.
func lines(of message: any ProtobufMessage, path: String = "") -> [String] {
  let stored = Mirror(reflecting: message).children
  let properties = stored.reduce(into: computed(of: message)) { found, child in
    found[(child.label ?? "").lowercased()] = child.value
  }
  return type(of: message).fields.flatMap { field -> [String] in
    let name = path + field.name
    let property = renamed[field.name] ?? field.name.filter { $0 != "_" }
    guard let value = properties[property] ?? properties["raw" + property] else {
      return ["\(name)?=no such property"]
    }
    return lines(of: value, name: name)
  }
}

private func lines(of value: Any, name: String, isElement: Bool = false) -> [String] {
  switch value {
  case let map as StringMap:
    return map.pairs.enumerated().flatMap { index, pair in
      let entry = "\(name)[\(index)]"
      return ["\(entry)={}"] + lines(of: pair.key, name: "\(entry).key")
        + lines(of: pair.value, name: "\(entry).value")
    }
  case let map as NumberMap:
    return map.pairs.enumerated().flatMap { index, pair in
      let entry = "\(name)[\(index)]"
      return ["\(entry)={}"] + lines(of: pair.key, name: "\(entry).key")
        + lines(of: pair.value, name: "\(entry).value")
    }
  case let message as any ProtobufMessage:
    return ["\(name)={}"] + lines(of: message, path: name + ".")
  case let box as Box<Kinds>:
    return lines(of: box.value, name: name)
  case let bytes as [UInt8]:
    return bytes.isEmpty && !isElement ? [] : ["\(name)=<\(hex(bytes))>"]
  case let elements as [Any]:
    return elements.enumerated().flatMap {
      lines(of: $1, name: "\(name)[\($0)]", isElement: true)
    }
  case let text as String:
    return text.isEmpty && !isElement ? [] : ["\(name)=\"\(text)\""]
  default:
    break
  }
  let mirror = Mirror(reflecting: value)
  if mirror.displayStyle == .optional {
    return mirror.children.first.map { lines(of: $0.value, name: name) } ?? []
  }
  // Enums are structs with a raw value.
  let number = mirror.displayStyle == .struct ? mirror.children.first?.value ?? value : value
  let text = "\(number)"
  return !isElement && ["0", "false"].contains(text) ? [] : ["\(name)=\(text)"]
}
