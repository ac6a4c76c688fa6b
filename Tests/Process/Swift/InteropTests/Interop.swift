import Testing

/// Tests of a real server with other programs. They run one after another, because each
/// starts several processes.
@Suite(.serialized) struct Interop {}
