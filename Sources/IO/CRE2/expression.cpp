#include "expression.h"

#include <re2/re2.h>

struct distlog_expression : RE2 {
  using RE2::RE2;
};

distlog_expression *distlog_expression_new(const char *text, size_t length, int64_t max_memory) {
  RE2::Options options;
  options.set_max_mem(max_memory);
  options.set_log_errors(false);
  options.set_never_capture(true);
  return new distlog_expression({text, length}, options);
}

void distlog_expression_free(distlog_expression *expression) { delete expression; }

const char *distlog_expression_error(const distlog_expression *expression) {
  return expression->ok() ? nullptr : expression->error().c_str();
}

bool distlog_expression_matches(const distlog_expression *expression, const char *text, size_t length) {
  return expression->Match({text, length}, 0, length, RE2::ANCHOR_BOTH, nullptr, 0);
}
