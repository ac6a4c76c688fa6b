final class ProduceHandlers {
  init(_ loop: KafkaLoop) {}

  func add(to routes: inout KafkaRoutes) {}
}
