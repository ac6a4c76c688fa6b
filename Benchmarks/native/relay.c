// A TCP relay on loopback that lengthens each round trip.
//
//   relay MICROSECONDS PORT:TARGET_PORT...
//
// Prints "ready" when it listens, and ends with its input. Each line of input is a new round trip, also for open connections.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { READ_BYTES = 256 << 10, MAX_QUEUED_BYTES = 64 << 20, SECOND = 1000000000 };
static _Atomic long one_way;  // nanoseconds

struct ends { int from, to; };
// A size of 0 stands for the end of the input.
struct chunk { struct chunk *next; long due, size; char bytes[]; };

static int checked(int result, const char *what) {
  if (result < 0) err(1, "%s", what);
  return result;
}

static void *allocated(size_t size) {
  void *memory = malloc(size);
  if (!memory) err(1, "malloc");
  return memory;
}

static long now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * SECOND + time.tv_nsec;
}

static struct sockaddr_in loopback(int port) {
  return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

static void start(void *(*run)(void *), int from, int to) {
  struct ends *ends = allocated(sizeof *ends);
  *ends = (struct ends){from, to};
  pthread_t thread;
  if (pthread_create(&thread, NULL, run, ends) || pthread_detach(thread)) errx(1, "cannot start a thread");
}

// One direction of a connection.
static void *pass(void *argument) {
  struct ends *ends = argument;
  struct chunk *first = NULL, *last = NULL;
  char buffer[READ_BYTES];
  long queued = 0;
  checked(setsockopt(ends->to, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), "TCP_NODELAY");
  for (bool is_open = true; is_open || first;) {
    long wait = first ? first->due - now() : SECOND;
    struct pollfd input = {.fd = is_open && queued < MAX_QUEUED_BYTES ? ends->from : -1, .events = POLLIN};
    if (wait <= 0) {
      struct chunk *sent = first;
      if (send(ends->to, sent->bytes, sent->size, MSG_NOSIGNAL) != sent->size) is_open = false;
      queued -= sent->size;
      first = sent->next;
      free(sent);
    } else if (ppoll(&input, 1, &(struct timespec){wait / SECOND, wait % SECOND}, NULL) > 0) {
      long due = now() + one_way, size = read(ends->from, buffer, sizeof buffer);
      is_open = size > 0;
      if (!is_open) size = 0;
      struct chunk *chunk = allocated(sizeof *chunk + size);
      *chunk = (struct chunk){NULL, due, size};
      memcpy(chunk->bytes, buffer, size);
      *(first ? &last->next : &first) = chunk;
      last = chunk;
      queued += size;
    }
  }
  shutdown(ends->to, SHUT_WR);
  close(ends->from);
  close(ends->to);
  free(ends);
  return NULL;
}

// Here `from` is a listening socket, and `to` a port.
static void *serve(void *argument) {
  struct ends *route = argument;
  struct sockaddr_in target = loopback(route->to);
  for (int near; (near = accept(route->from, NULL, NULL)) >= 0;) {
    int far = checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
    if (connect(far, (struct sockaddr *)&target, sizeof target) == 0) {
      start(pass, checked(dup(near), "dup"), checked(dup(far), "dup"));
      start(pass, far, near);
    } else {
      close(near);
      close(far);
    }
  }
  err(1, "accept");
}

int main(int count, char **words) {
  if (count < 3) errx(64, "usage: relay MICROSECONDS PORT:TARGET_PORT...");
  one_way = atol(words[1]) * 500;
  checked(prctl(PR_SET_TIMERSLACK, 1), "prctl");
  for (int word = 2, port, target; word < count; word++) {
    if (sscanf(words[word], "%d:%d", &port, &target) != 2) errx(64, "%s is not PORT:TARGET_PORT", words[word]);
    struct sockaddr_in address = loopback(port);
    int listener = checked(socket(AF_INET, SOCK_STREAM, 0), "socket");
    checked(bind(listener, (struct sockaddr *)&address, sizeof address), words[word]);
    checked(listen(listener, 1024), "listen");
    start(serve, listener, target);
  }
  puts("ready");
  fflush(stdout);
  for (long round_trip; scanf("%ld", &round_trip) == 1;) one_way = round_trip * 500;
}
