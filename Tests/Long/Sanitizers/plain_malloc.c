// Makes nghttp2 use malloc and free. This library is preloaded with AddressSanitizer, which cannot see a use after free in
// the blocks that `SmallBlocks` keeps, such as those of received header fields.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <nghttp2/nghttp2.h>

#define WITHOUT_ALLOCATOR(name)                                                                                             \
  int name(nghttp2_session **session, const nghttp2_session_callbacks *callbacks, void *user, const nghttp2_option *option, \
           nghttp2_mem *allocator) {                                                                                        \
    return ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))(session, callbacks, user, option, NULL);                           \
  }

WITHOUT_ALLOCATOR(nghttp2_session_server_new3)
WITHOUT_ALLOCATOR(nghttp2_session_client_new3)
