import GRPCWire
import Testing

struct TraceContextTests {
  private static let trace = "0af7651916cd43dd8448eb211c80319c"
  private static let span = "00ad6b7169203331"

  @Test func `a traceparent and its tracestate are read, and passed on unchanged`() throws {
    let parent = "00-\(Self.trace)-\(Self.span)-01"
    let context = try #require(TraceContext(parents: [parent], states: ["a=1", "b=2 3"]))
    #expect(context.traceIDText == Self.trace && context.spanIDText == Self.span)
    #expect(context.isSampled && context.text == parent + " a=1,b=2 3")
    #expect(TraceContext(text: context.text) == context)
  }

  @Test(arguments: [
    ("00-\(trace)-\(span)-00", false), ("00-\(trace)-\(span)-02", false),
    ("00-\(trace)-\(span)-03", true), ("cc-\(trace)-\(span)-01-later-fields", true),
  ])
  func `only the lowest flag means sampled, also in later versions`(parent: String, sampled: Bool) {
    #expect(TraceContext(parents: [parent], states: [])?.isSampled == sampled)
  }

  @Test(arguments: [
    "", "00-\(trace)-\(span)-0", "00-\(trace)-\(span)-01-more", "ff-\(trace)-\(span)-01",
    "cc-\(trace)-\(span)-01x", "00-\(trace.uppercased())-\(span)-01", "00_\(trace)-\(span)-01",
    "00-\(String(repeating: "0", count: 32))-\(span)-01", "00-\(trace)-0000000000000000-01",
    "00-\(trace)-\(span)-é",
  ])
  func `an invalid traceparent is ignored`(parent: String) {
    #expect(TraceContext(parents: [parent], states: []) == nil)
  }

  @Test func `a long tracestate loses its long entries first, then its last ones`() {
    func kept(_ entries: [String]) -> String? {
      let parent = "00-\(Self.trace)-\(Self.span)-01"
      return TraceContext(parents: [parent], states: [entries.joined(separator: " ,\t")])?.state
    }
    let long = "l=" + String(repeating: "x", count: 300)
    let short: [String] = (0..<8).map { "s\($0)=" + String(repeating: "x", count: 97) }
    #expect(kept([long, "a=1", "m" + long, "b=2"]) == "\(long),a=1,b=2")
    #expect(kept([long] + short) == short.prefix(5).joined(separator: ","))
  }

  @Test func `two traceparents are ignored, and so is a tracestate that is too long or not text`() {
    let parent = "00-\(Self.trace)-\(Self.span)-01"
    #expect(TraceContext(parents: [parent, parent], states: []) == nil)
    for state in [String(repeating: "a", count: 513), "a=\n", "a=é"] {
      #expect(TraceContext(parents: [parent], states: [state])?.state == "")
    }
  }
}
