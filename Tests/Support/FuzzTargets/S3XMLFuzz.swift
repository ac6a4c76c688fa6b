import CommitLog
import S3

/// Reads the input as an answer of S3. Then escapes it as an object's name in a list, which must give the same name back.
enum S3XMLFuzz {
  static let seeds: [[UInt8]] = [
    #"<?xml version="1.0"?><Error><Code>SlowDown</Code><Message>a &lt; b&#x21;&#33;</Message></Error>"#,
    "<!-- a --><Result xmlns=\"x\"><Credentials>\n<Code a=\"b\">&quot;</Code></Credentials></Result>",
    list("f/p&amp;1</Key><Size>1</Size></Contents><Contents><Key>f/p2"),
    list("f/p3</Key><StorageClass>GLACIER</StorageClass><Key>"),
    list("f/p/"),
  ].map { Array($0.utf8) }

  private static func list(_ key: String) -> String {
    "<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key /><Key>\(key)</Key>"
      + "<Size>7</Size></Contents></ListBucketResult>"
  }

  static func run(_ input: FuzzInput) throws(FuzzFinding) {
    try read(XMLText(bytes: ArraySlice(input.rest)))
    let name: String = "p" + input.text()
    let xml = XMLText(bytes: ArraySlice(list("f/" + escaped(name)).utf8))
    try require(xml.rootName == "ListBucketResult", "an object's name changes the root element")
    let names: [[UInt8]]? = ObjectList(xml, below: "f/", prefix: "p", after: nil)?.items.map {
      Array($0.name.utf8)
    }
    let isFolder: Bool = name.utf8.last == UInt8(ascii: "/")
    try require(names == (isFolder ? [] : [Array(name.utf8)]), "a list gives another name")
  }

  private static func read(_ xml: XMLText) throws(FuzzFinding) {
    try require(xml.rootName?.isEmpty != true, "the root element has an empty name")
    for part in [xml] + xml.elements("Credentials") {
      try require(
        (part["Code"] == nil) == part.elements("Code").isEmpty, "an element has no text")
    }
    var previous: String = "p0"
    for item in ObjectList(xml, below: "f/", prefix: "p", after: previous)?.items ?? [] {
      try require(item.name.utf8.starts(with: "p".utf8), "a name lacks the prefix")
      try require(previous.utf8.lexicographicallyPrecedes(item.name.utf8), "names do not ascend")
      previous = item.name
    }
  }

  /// Uses all three kinds of references: names, decimal numbers and hexadecimal ones.
  private static func escaped(_ text: String) -> String {
    let names: [Unicode.Scalar: String] = [
      "&": "amp", "<": "lt", ">": "gt", "\"": "quot", "'": "apos",
    ]
    return text.unicodeScalars.map { scalar in
      if let name: String = names[scalar] { return "&\(name);" }
      if scalar < " " { return "&#\(scalar.value);" }
      return scalar.value > 0xFFFF ? "&#x\(String(scalar.value, radix: 16));" : String(scalar)
    }.joined()
  }
}
