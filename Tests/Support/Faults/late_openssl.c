// Preloaded into a program, this says whether OpenSSL still works after the handlers of exit have run.
// Other threads keep running until then.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>

__attribute__((destructor)) static void report(void) {
  int (*start)(uint64_t, const void *) = dlsym(RTLD_DEFAULT, "OPENSSL_init_crypto");
  if (start) fputs(start(0, NULL) ? "OpenSSL works\n" : "OpenSSL is gone\n", stderr);
}
