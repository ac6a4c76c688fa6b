import Testing

/// Tests with real servers, which are killed, stopped and overloaded. They run one after another,
/// as they share the machine.
@Suite(.serialized) struct RealProcesses {}
