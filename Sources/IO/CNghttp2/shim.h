#include <malloc.h>
#include <nghttp2/nghttp2.h>

// Weak, because only nghttp2 1.57 and later, and some patched earlier versions, have this function and its limit.
__attribute__((weak)) void nghttp2_option_set_stream_reset_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate);

/// Lifts nghttp2's limit of 33 stream resets a second, so that the limit of FloodGuard applies.
static inline void distlog_option_set_no_reset_limit(nghttp2_option *option) {
  if (nghttp2_option_set_stream_reset_rate_limit) nghttp2_option_set_stream_reset_rate_limit(option, UINT32_MAX, UINT32_MAX);
}
