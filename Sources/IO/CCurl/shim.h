// libcurl for Swift, which imports neither variadic functions nor most macros.
#ifndef DISTLOG_CCURL_H
#define DISTLOG_CCURL_H

#include <curl/curl.h>
#include <stdbool.h>
#include <string.h>

static inline CURLcode ccurl_start(void) { return curl_global_init(CURL_GLOBAL_DEFAULT); }

static inline void ccurl_set_number(CURL *easy, CURLoption option, long value) {
  curl_easy_setopt(easy, option, value);
}

static inline void ccurl_set_text(CURL *easy, CURLoption option, const char *value) {
  curl_easy_setopt(easy, option, value);
}

static inline void ccurl_set_pointer(CURL *easy, CURLoption option, const void *value) {
  curl_easy_setopt(easy, option, value);
}

static inline void ccurl_set_callback(CURL *easy, CURLoption option, curl_write_callback value) {
  curl_easy_setopt(easy, option, value);
}

/// Sends these bytes without copying them. With NULL, libcurl would read standard input.
static inline void ccurl_set_body(CURL *easy, const void *bytes, long count) {
  curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)count);
  curl_easy_setopt(easy, CURLOPT_POSTFIELDS, bytes ? (const char *)bytes : "");
}

/// HTTP/1.1 over TLS 1.2 or later, without signals, and without the proxies of the environment.
static inline void ccurl_set_defaults(CURL *easy) {
  curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
  curl_easy_setopt(easy, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
  curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(easy, CURLOPT_PROXY, "");
#if LIBCURL_VERSION_NUM >= 0x075700
  // A cancelled request does not wait for the name server, and a new connection sees a renewed CA.
  curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
  curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 10L);
#endif
}

/// Uses this proxy whatever `no_proxy` says, and keeps the headers of its answer to CONNECT from the callback.
static inline void ccurl_set_proxy(CURL *easy, const char *url) {
  curl_easy_setopt(easy, CURLOPT_PROXY, url);
  curl_easy_setopt(easy, CURLOPT_NOPROXY, "");
  curl_easy_setopt(easy, CURLOPT_PROXY_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
  curl_easy_setopt(easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
}

/// The path of the system's bundle of CAs, or NULL.
static inline const char *ccurl_system_authorities(void) {
#if LIBCURL_VERSION_NUM >= 0x074600
  return curl_version_info(CURLVERSION_NOW)->cainfo;
#else
  return NULL;
#endif
}

/// Trusts the proxy by the CAs in `text`, which replace those at `path`. A libcurl before 7.77 takes only the path.
static inline void ccurl_trust_proxy(CURL *easy, const char *path, const char *text) {
  curl_easy_setopt(easy, CURLOPT_PROXY_CAINFO, path);
#if LIBCURL_VERSION_NUM >= 0x074d00
  struct curl_blob blob = {(void *)text, strlen(text), CURL_BLOB_COPY};
  curl_easy_setopt(easy, CURLOPT_PROXY_CAINFO_BLOB, &blob);
#endif
}

static inline int ccurl_note_alert(CURL *easy, curl_infotype type, char *bytes, size_t count, void *rejected) {
  (void)easy;
  // A fatal alert, from bad_certificate to unknown_ca without illegal_parameter (RFC 8446 section 6).
  if (type == CURLINFO_SSL_DATA_OUT && count == 2 && bytes[0] == 2 && bytes[1] >= 42 && bytes[1] <= 48 && bytes[1] != 47) {
    *(bool *)rejected = true;
  }
  return 0;
}

/// Sets `rejected` if this side refuses a certificate. Within a proxy's TLS, libcurl 7.88 reports only a broken handshake.
static inline void ccurl_watch_certificates(CURL *easy, bool *rejected) {
  curl_easy_setopt(easy, CURLOPT_DEBUGFUNCTION, ccurl_note_alert);
  curl_easy_setopt(easy, CURLOPT_DEBUGDATA, rejected);
  curl_easy_setopt(easy, CURLOPT_VERBOSE, 1L);
}

/// The status of the proxy's answer to CONNECT, or 0.
static inline long ccurl_tunnel_status(CURL *easy) {
  long status = 0;
  curl_easy_getinfo(easy, CURLINFO_HTTP_CONNECTCODE, &status);
  return status;
}

static inline long ccurl_status(CURL *easy) {
  long status = 0;
  curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
  return status;
}

/// Advances the only transfer of `multi`. Returns CURLE_AGAIN, after waiting for its socket, if it has not ended.
static inline CURLcode ccurl_step(CURLM *multi, int milliseconds) {
  int count = 0;
  if (curl_multi_perform(multi, &count) != CURLM_OK) return CURLE_FAILED_INIT;
  if (count > 0) return curl_multi_poll(multi, NULL, 0, milliseconds, NULL) == CURLM_OK ? CURLE_AGAIN : CURLE_FAILED_INIT;
  CURLMsg *message = curl_multi_info_read(multi, &count);
  return message ? message->data.result : CURLE_FAILED_INIT;
}

#endif
