// A library that is loaded into a server (LD_PRELOAD), and makes its wall clock wrong. The file named by DISTLOG_CLOCK_FILE
// has the error in seconds, as a signed number of eight bytes. A test can change it at any time.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

static int (*true_clock)(clockid_t, struct timespec *);
static const volatile int64_t *error;

__attribute__((constructor)) static void start(void) {
  error = mmap(NULL, sizeof *error, PROT_READ, MAP_SHARED, open(getenv("DISTLOG_CLOCK_FILE"), O_RDONLY | O_CLOEXEC), 0);
  if (error == MAP_FAILED) abort();
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  if (true_clock == NULL) true_clock = dlsym(RTLD_NEXT, "clock_gettime");
  int result = true_clock(clock, now);
  if (result == 0 && clock == CLOCK_REALTIME && error != NULL) now->tv_sec += *error;
  return result;
}

// OpenSSL judges certificates by this one.
time_t time(time_t *copy) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (copy != NULL) *copy = now.tv_sec;
  return now.tv_sec;
}
