// A thread that advances the test clock. Before each period it looks at all threads of its process and of the descendants.
#include "clock.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MOST_AWAKE 256

// The threads that run, or wait for a processor or the disk.
struct awake {
  int count;
  struct {
    int id;
    long long processor_time;
  } threads[MOST_AWAKE];
};

enum file { STAT, SCHEDSTAT, CHILDREN, FILES };

// Opening a file of /proc costs more than reading it, so they stay open. Threads whose ids collide take turns.
#define KEPT_THREADS 251
static struct kept {
  int id, file;
} kept_files[KEPT_THREADS][FILES];

// The text is empty if the thread has ended. It is valid until the next call.
static const char *read_file(DIR *threads, int id, enum file which) {
  static const char *names[FILES] = {"stat", "schedstat", "children"};
  static char text[4096];
  struct kept *kept = &kept_files[id % KEPT_THREADS][which];
  ssize_t count = kept->id == id ? pread(kept->file, text, sizeof text - 1, 0) : -1;
  if (count < 0) {
    char path[64];
    snprintf(path, sizeof path, "%d/%s", id, names[which]);
    if (kept->id != 0) close(kept->file);
    kept->file = openat(dirfd(threads), path, O_RDONLY | O_CLOEXEC);
    kept->id = kept->file < 0 ? 0 : id;
    count = pread(kept->file, text, sizeof text - 1, 0);
  }
  text[count > 0 ? count : 0] = 0;
  return text;
}

static void find_awake(long process, struct awake *found) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%ld/task", process);
  DIR *threads = opendir(path);
  if (!threads) return;
  for (struct dirent *entry; (entry = readdir(threads));) {
    int id = atoi(entry->d_name);
    if (id == 0 || id == gettid()) continue;
    const char *name_end = strrchr(read_file(threads, id, STAT), ')');
    if (name_end && (name_end[2] == 'R' || name_end[2] == 'D') && found->count < MOST_AWAKE) {
      found->threads[found->count].id = id;
      found->threads[found->count++].processor_time = atoll(read_file(threads, id, SCHEDSTAT));
    }
    char *children = strdup(read_file(threads, id, CHILDREN)), *next = children;
    for (long child; next && (child = strtol(next, &next, 10));) find_awake(child, found);
    free(children);
  }
  closedir(threads);
}

static int has_stalled(const struct awake *before, const struct awake *now) {
  for (int i = 0; i < before->count; i++)
    for (int j = 0; j < now->count; j++)
      if (before->threads[i].id == now->threads[j].id && before->threads[i].processor_time == now->threads[j].processor_time) return 1;
  return 0;
}

static void *keep(void *unused) {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, NULL);
  close_range(0, ~0u, CLOSE_RANGE_UNSHARE);  // tests count the descriptors of their process
  for (struct awake before = {0};;) {
    struct awake now = {0};
    find_awake(getpid(), &now);
    int counts_idle = test_clock->idle_users > 0;
    int is_held = counts_idle ? now.count > 0 : has_stalled(&before, &now);
    int64_t tick = (counts_idle ? 25 : 50) * MILLISECOND;
    // In this order, a pause between the two readings does not count.
    int64_t start = test_clock_now(), real = test_clock_real(CLOCK_MONOTONIC);
    int haste = test_clock->haste, factor = is_held || haste == 0 ? 1 : haste;
    test_clock->periods[(test_clock->current + 1) % PERIODS] = (struct period){real, start, tick * 3 / 2, factor, is_held ? HELD : 1};
    test_clock->current++;
    before = now;
    usleep(tick / 1000);
  }
  return unused;
}

int test_clock_start(void) {
  int64_t now = test_clock_real(CLOCK_MONOTONIC);
  test_clock->periods[0] = (struct period){now, now, 0, 1, 1};
  pthread_t thread;
  return pthread_create(&thread, NULL, keep, NULL) == 0;
}

void test_clock_add_idle_users(int count) { test_clock->idle_users += count; }

void test_clock_set_haste(int factor) { test_clock->haste = factor; }

int64_t test_clock_date(void) {
  return test_clock->date_offset ? test_clock_now() + test_clock->date_offset : test_clock_real(CLOCK_REALTIME);
}

void test_clock_set_date(int follows) { test_clock->date_offset = follows ? test_clock_real(CLOCK_REALTIME) - test_clock_now() : 0; }
