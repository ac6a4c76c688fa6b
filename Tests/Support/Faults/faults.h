// A library that is loaded into a program (LD_PRELOAD) and simulates disk faults. It makes system calls fail, delays or
// skips syncs, and writes a journal, from which a test computes what a disk would contain after a power cut.
//
// It only affects files below one folder. Environment variables:
//
//     DISTLOG_FAULTS_FOLDER   the folder, as an absolute path without a slash at its end
//     DISTLOG_FAULTS_CONTROL  a file of 4096 bytes with a `struct control`; a test can change it at any time
//     DISTLOG_FAULTS_JOURNAL  the file to which the journal is appended; optional
//
// Tests/Harness/harness/storage/faults.py writes the control file, and Tests/Harness/harness/storage/powercut.py reads the journal.
#ifndef FAULTS_H
#define FAULTS_H

#define _GNU_SOURCE
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

// Kinds of calls: bits of `control.kinds`.
enum kind {
  KIND_WRITE = 1,
  KIND_SYNC = 2,
  KIND_OPEN = 4,
  KIND_MAP = 8,
  KIND_RESERVE = 16,
  KIND_TRUNCATE = 32,
  KIND_RENAME = 64,
  KIND_UNLINK = 128,
};

// In `control.error`: the call succeeds, but writes only a part.
enum { SHORT_WRITE = 4096 };

// Shared with the test: ten numbers of eight bytes, then three strings.
struct control {
  uint64_t kinds;         // kinds of calls that are counted and may fail
  uint64_t first;         // number of the first call that fails, from 1; 0: none
  uint64_t lasting;       // 1: all later calls fail, too; n: every n-th later call
  uint64_t error;         // errno of a failed call, or SHORT_WRITE
  uint64_t torn;          // 1: a failed write has written its first half
  uint64_t delay;         // additional duration of each sync, in nanoseconds
  uint64_t forget_syncs;  // 1: syncs succeed without doing anything
  uint64_t count;         // number of counted calls
  uint64_t faults;        // number of calls that this library made fail
  uint64_t fault_time;    // CLOCK_MONOTONIC of the first failed call, in nanoseconds
  char call[32];          // name of the first failed call
  char path[512];         // file of the first failed call
  char only[64];          // if not empty: calls on paths without this text are not counted
};

extern struct control *control;

// Operations of the journal.
enum operation {
  OP_OPEN = 1,      // handle, number = flags, payload = path
  OP_WRITE = 2,     // handle, number = position, payload = bytes
  OP_SIZE = 3,      // handle, number = new size
  OP_SYNC = 4,      // handle, number = size of the journal whose operations are now durable
  OP_DROP = 5,      // handle, number = the same, but a sync failed: these operations never become durable
  OP_CONTENT = 6,   // handle, number = size, payload = content of a mapped file, up to its last byte that is not 0
  OP_MAP = 7,       // handle
  OP_RENAME = 8,    // payload = old path, zero byte, new path
  OP_UNLINK = 9,    // payload = path
  OP_FOLDER = 10,   // payload = path
  OP_LINK = 11,     // payload = old path, a zero byte, new path
};

// Whether `path` is the folder, or below it.
bool is_ours(const char *path);

// An open file in the folder, or NULL.
struct file {
  uint32_t handle;
  bool is_mapped;
  char path[512];
};
struct file *file_of(int fd);

// Counts a call. Returns the errno with which it must fail, or 0.
int fault(enum kind kind, const char *call, const char *path);

void journal_open(const char *path);
bool journal_is_open(void);
// Size of the journal in bytes.
uint64_t journal_end(void);
void journal_add(enum operation operation, uint32_t handle, uint64_t number, const void *payload, size_t length);
// The same for several pieces. Writes only the first `length` bytes.
void journal_add_pieces(
    enum operation operation, uint32_t handle, uint64_t number, const struct iovec *pieces, int count, size_t length);
// The whole content of a mapped file.
void journal_add_content(struct file *file, int fd);

#endif
