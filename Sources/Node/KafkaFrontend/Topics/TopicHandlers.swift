final class TopicHandlers {
  init(_ loop: KafkaLoop) {}

  func add(to routes: inout KafkaRoutes) {}
}
