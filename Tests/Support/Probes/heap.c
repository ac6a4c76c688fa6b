// A library that is loaded into a server (LD_PRELOAD). Once a second, it writes the number of allocated bytes to the file
// named by DISTLOG_HEAP_FILE. Resident memory alone can hide a leak, which first fills what malloc has kept after a burst.
// DISTLOG_HEAP_MILLISECONDS sets a shorter interval.
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

static void *report(void *path) {
  int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  const char *interval = getenv("DISTLOG_HEAP_MILLISECONDS");
  for (;; interval ? (void)usleep(1000 * atoi(interval)) : (void)sleep(1)) {
    struct mallinfo2 heap = mallinfo2();
    uint64_t bytes = heap.uordblks + heap.hblkhd;
    if (pwrite(file, &bytes, sizeof bytes, 0) != sizeof bytes) abort();
  }
  return NULL;
}

__attribute__((constructor)) static void start(void) {
  // The new thread must not get the server's signals.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  pthread_t thread;
  if (pthread_create(&thread, NULL, report, getenv("DISTLOG_HEAP_FILE")) != 0) abort();
  pthread_sigmask(SIG_SETMASK, &before, NULL);
}
