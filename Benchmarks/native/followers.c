// Many SSE followers of one log, and its producers, in one thread (measure_followers.py).
//
//   followers FOLLOWERS CERTIFICATE KEY PRODUCER_PORT FOLLOWER_PORT...
//
// Prints a line when all follow the stream "fan". For each line "RECORDS MICROSECONDS" of its input, appends so many records at
// that interval. It then prints a line: for each record the microseconds from when it was due until the last follower had it,
// then the number of the followers' reads, and their bytes. With the certificate "-", it speaks plain HTTP.
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

// They take turns, so that a record does not wait for the response to the one before.
enum { PRODUCERS = 32 };
struct connection { int socket, received; SSL *tls; };
static SSL_CTX *context;
static char bytes[1 << 16];

static long now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static int receive(struct connection *from, char *bytes, int size) {
  return from->tls ? SSL_read(from->tls, bytes, size) : read(from->socket, bytes, size);
}

static void transmit(struct connection *to, const char *text) {
  int size = strlen(text);
  if ((to->tls ? SSL_write(to->tls, text, size) : write(to->socket, text, size)) != size) errx(1, "cannot send");
}

static struct connection dial(const char *port) {
  struct sockaddr_in address = {AF_INET, htons(atoi(port)), {htonl(INADDR_LOOPBACK)}};
  struct connection made = {socket(AF_INET, SOCK_STREAM, 0)};
  if (connect(made.socket, (struct sockaddr *)&address, sizeof address)) err(1, "connect");
  setsockopt(made.socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  if (!context) return made;
  made.tls = SSL_new(context);
  SSL_set_fd(made.tls, made.socket);
  SSL_set_read_ahead(made.tls, 1);
  if (SSL_connect(made.tls) != 1) errx(1, "the TLS handshake has failed");
  return made;
}

static void append(struct connection *all, int followers, int poll, int records, long interval) {
  static int turn;
  struct connection *producer = all + followers;
  for (struct connection *each = all; each < producer; each++) each->received = 0;
  long reads = 0, total = 0;
  // Only the end of each record has a "~".
  char request[512];
  sprintf(request, "POST /v1/stream/fan HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\nContent-Length: 128\r\n\r\n%0127d~", 0);
  int *arrived = calloc(records, sizeof(int)), sent = 0, complete = 0;
  for (long began = now(); complete < records;) {
    long wait = began + sent * interval - now();
    if (wait < -30000000) errx(1, "only %d records have arrived", complete);
    if (wait <= 0 && sent < records) {
      transmit(producer + turn++ % PRODUCERS, request);
      sent++;
    }
    struct epoll_event events[64];
    struct timespec timeout = {0, wait > 0 ? wait * 1000 : sent < records ? 0 : 1000000};
    for (int ready = epoll_pwait2(poll, events, 64, &timeout, NULL); ready-- > 0;) {
      struct connection *each = events[ready].data.ptr;
      do {
        int size = receive(each, bytes, sizeof bytes);
        if (size == 0) errx(1, "the server has closed a connection");
        for (char *at = bytes; size > 0 && each < producer && (at = memchr(at, '~', bytes + size - at)); at++) {
          if (++arrived[each->received++] == followers) printf("%ld ", now() - began - complete++ * interval);
        }
        if (size < 0) break;
        if (each < producer) reads++, total += size;
      } while (each->tls && SSL_has_pending(each->tls));
    }
  }
  printf("%ld %ld\n", reads, total);
  free(arrived);
}

int main(int count, char **words) {
  int followers = atoi(words[1]), poll = epoll_create1(0);
  if (strcmp(words[2], "-")) {
    context = SSL_CTX_new(TLS_client_method());
    SSL_CTX_use_certificate_chain_file(context, words[2]);
    SSL_CTX_use_PrivateKey_file(context, words[3], SSL_FILETYPE_PEM);
  }
  struct connection *all = calloc(followers + PRODUCERS, sizeof *all), *producer = all + followers;
  for (struct connection *each = all; each < producer + PRODUCERS; each++) {
    *each = dial(each >= producer ? words[4] : words[5 + (each - all) % (count - 5)]);
    if (each < producer) transmit(each, "GET /v1/stream/fan?view=records&live=sse&offset=now HTTP/1.1\r\nHost: localhost\r\n\r\n");
    for (bytes[0] = 0; each < producer && !strstr(bytes, "retry: ");) {
      int size = receive(each, bytes, sizeof bytes - 1);
      if (size <= 0) errx(1, "a follower was refused");
      bytes[size] = 0;
    }
    fcntl(each->socket, F_SETFL, O_NONBLOCK);
    epoll_ctl(poll, EPOLL_CTL_ADD, each->socket, &(struct epoll_event){EPOLLIN, {each}});
  }
  setlinebuf(stdout);
  puts("following");
  for (int records, interval; scanf("%d %d", &records, &interval) == 2;) append(all, followers, poll, records, interval);
}
