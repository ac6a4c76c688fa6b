// The least that a replicated write costs on this machine. Prints the median time of one caller, in microseconds.
//
//   bare FOLDER SECONDS [RATE BYTES]
//
// Four processes on loopback, without TLS. The leader sends each record to two followers, and all three overwrite a file and
// sync. The leader answers after its own sync and one follower's. A server ends when its input does.
//
// With RATE, so many records of BYTES are due each second. All that are due share a write, and the files grow. Prints a JSON list
// of the milliseconds from when each was due.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { most_records = 20000, most_write_bytes = 4 << 20 };
static long record_bytes = 128, rate;
static long record[most_write_bytes / sizeof(long)];  // begins with the size of the write
static const char *folder;

static long checked(long result, const char *what) {
  if (result < 0) err(1, "%s", what);
  return result;
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void send_bytes(int peer, size_t count) { checked(write(peer, record, count), "send"); }

static int receive(int peer, long count) { return recv(peer, record, count, MSG_WAITALL) == count; }

static int receive_write(int peer) {
  if (!receive(peer, record_bytes)) return 0;
  long rest = *record - record_bytes;
  return rest == 0 || recv(peer, (char *)record + record_bytes, rest, MSG_WAITALL) == rest;
}

static void store(int file) {
  static long position;
  position += checked(pwrite(file, record, *record, position), "write");
  checked(fdatasync(file), "fdatasync");
}

static int new_file(void) {
  static char page[4096];
  char *path;
  checked(asprintf(&path, "%s/bare.XXXXXX", folder), "asprintf");
  int file = checked(mkstemp(path), folder);
  unlink(path);
  for (long size = 0; !rate && size < most_records * record_bytes;) size += checked(write(file, page, sizeof page), "write");
  checked(fsync(file), "fsync");
  return file;
}

// Runs `serve` in a new process, and returns a connection to it.
static int start(void (*serve)(int peer, int file)) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof address;
  int listener = checked(socket(AF_INET, SOCK_STREAM, 0), "socket"), near = checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
  checked(bind(listener, (struct sockaddr *)&address, size), "bind");
  checked(listen(listener, 1), "listen");
  checked(getsockname(listener, (struct sockaddr *)&address, &size), "getsockname");
  checked(connect(near, (struct sockaddr *)&address, size), "connect");
  int far = checked(accept(listener, NULL, NULL), "accept"), on = 1;
  close(listener);
  int is_server = checked(fork(), "fork") == 0;
  close(is_server ? near : far);
  checked(setsockopt(is_server ? far : near, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), "TCP_NODELAY");
  if (!is_server) return near;
  serve(far, new_file());
  exit(0);
}

static void follow(int leader, int file) {
  while (receive_write(leader)) {
    store(file);
    send_bytes(leader, 1);
  }
}

static void lead(int caller, int file) {
  struct pollfd followers[2] = {{.fd = start(follow), .events = POLLIN}, {.fd = start(follow), .events = POLLIN}};
  long stored[2] = {0, 0};
  for (long number = 0; receive_write(caller); number++) {
    for (int i = 0; i < 2; i++) send_bytes(followers[i].fd, *record);
    store(file);
    while (stored[0] <= number && stored[1] <= number) {
      checked(poll(followers, 2, -1), "poll");
      for (int i = 0; i < 2; i++) {
        if (!followers[i].revents) continue;
        long count = read(followers[i].fd, record, record_bytes);
        if (count <= 0) errx(1, "a follower has ended");
        stored[i] += count;
      }
    }
    send_bytes(caller, 1);
  }
  for (int i = 0; i < 2; i++) shutdown(followers[i].fd, SHUT_WR);
  while (wait(NULL) > 0) {}
}

static int compare(const void *left, const void *right) {
  return (*(const double *)left > *(const double *)right) - (*(const double *)left < *(const double *)right);
}

static void call(int leader, long records) {
  *record = records * record_bytes;
  send_bytes(leader, *record);
  if (!receive(leader, 1)) errx(1, "the leader has ended");
}

static void call_at_rate(int leader, double seconds) {
  for (size_t i = 0; i < sizeof record / sizeof *record; i++) record[i] = random() << 32 | random();
  call(leader, 1);
  double began = now();
  for (long done = 0; done < seconds * rate;) {
    double late = now() - began - (double)done / rate;
    if (late < 0) usleep(-late * 1e6);
    long count = late < 0 ? 1 : 1 + late * rate;
    if (count > most_write_bytes / record_bytes) count = most_write_bytes / record_bytes;
    call(leader, count);
    for (double at = now() - began; count-- > 0; done++) printf("%c%.3f", done ? ',' : '[', (at - (double)done / rate) * 1e3);
  }
  puts("]");
}

static void call_singly(int leader, double seconds) {
  static double times[most_records];
  int count = 0;
  // The first write also waits for the servers' start.
  for (double spent = 0; count < most_records && spent < seconds; count++) {
    double began = now();
    call(leader, 1);
    times[count] = now() - began;
    if (count > 0) spent += times[count];
  }
  qsort(times, count, sizeof *times, compare);
  printf("%.0f\n", times[count / 2] * 1e6);
}

int main(int argc, char **argv) {
  if ((argc != 3 && argc != 5) || !(atof(argv[2]) > 0)) errx(64, "usage: bare FOLDER SECONDS [RATE BYTES]");
  folder = argv[1];
  if (argc == 5) {
    rate = atol(argv[3]);
    record_bytes = atol(argv[4]);
    if (rate < 1 || record_bytes < 8 || record_bytes > most_write_bytes) errx(64, "needs a rate, and 8 to %d bytes", most_write_bytes);
  }
  int leader = start(lead);
  (rate ? call_at_rate : call_singly)(leader, atof(argv[2]));
  close(leader);
  wait(NULL);
}
