#include <malloc.h>
#include <nghttp2/nghttp2.h>

// Weak, because only nghttp2 1.57 and later, and some patched earlier versions, have this function and its limit.
__attribute__((weak)) void nghttp2_option_set_stream_reset_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate);
// The same from 1.67 on.
__attribute__((weak)) void nghttp2_option_set_glitch_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate);

/// Lifts nghttp2's limits of 33 stream resets and 33 "glitches" a second, so that the limits of FloodGuard apply. Each frame for
/// a closed stream is a glitch, so a refused stream with records under way would end all calls of its connection.
static inline void distlog_option_lift_rate_limits(nghttp2_option *option) {
  if (nghttp2_option_set_glitch_rate_limit) nghttp2_option_set_glitch_rate_limit(option, UINT32_MAX, UINT32_MAX);
  if (nghttp2_option_set_stream_reset_rate_limit) nghttp2_option_set_stream_reset_rate_limit(option, UINT32_MAX, UINT32_MAX);
}
