// The part of RE2 that distlog uses. RE2 has no interface for C.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct distlog_expression distlog_expression;

// Compiles UTF-8. The program and its caches take at most `max_memory` bytes.
distlog_expression *_Nonnull distlog_expression_new(const char *_Nonnull text, size_t length, int64_t max_memory);
void distlog_expression_free(distlog_expression *_Nonnull expression);
// Null if the expression is valid.
const char *_Nullable distlog_expression_error(const distlog_expression *_Nonnull expression);
// Whether all of `text` matches.
bool distlog_expression_matches(const distlog_expression *_Nonnull expression, const char *_Nonnull text, size_t length);

#ifdef __cplusplus
}
#endif
