#include "start.h"

#include <openssl/crypto.h>

// 101 is the earliest priority that a program may use.
__attribute__((constructor(101))) void distlog_start_openssl(void) {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}
