// The test clock, which does not count the time that the machine takes from a test (docs/internals/testing.md).
// keeper.c advances it in the test's process. preload.c shows it to the programs under test.
#pragma once
#define _GNU_SOURCE
#include <stdatomic.h>
#include <stdint.h>
#include <time.h>

// All times are nanoseconds.
#define MILLISECOND 1000000LL
#define SECOND 1000000000LL
// A held clock runs so many times slower. If it stood still, a thread that never sleeps would block all timers.
#define HELD 16
#define PERIODS 4096

// From the machine's time `real` on, the clock runs from `start`, for `length` at most. Then it waits for the next period.
struct period {
  int64_t real, start, length, factor, divisor;
};

// Shared by all processes of a test.
struct test_clock {
  _Atomic int64_t latest;       // the highest reading, so that no process sees the clock go back
  _Atomic int64_t date_offset;  // if not 0, the wall clock is the test clock plus this
  _Atomic int idle_users;       // while above 0, only idle time counts
  _Atomic int haste;            // if above 0, idle time passes so many times faster
  _Atomic unsigned current;
  struct period periods[PERIODS];
};

extern struct test_clock *test_clock;

int test_clock_attach(const char *path);
int64_t test_clock_real(clockid_t id);
int64_t test_clock_now(void);
