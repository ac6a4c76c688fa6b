// Load for Valkey in one thread. Each connection sends WINDOW times XADD, WAIT and WAITAOF together, and waits for the replies.
//
//   valkeybench PORT CERTDIR CONNECTIONS WINDOW BYTES SECONDS
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

struct connection { SSL *tls; double sent; int lines; char last; };

static double seconds(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static int by_value(const void *left, const void *right) { return *(const int *)left - *(const int *)right; }

static void transmit(struct connection *to, const char *request, int size) {
  *to = (struct connection){to->tls, seconds(CLOCK_MONOTONIC), 0, '\n'};
  if (SSL_write(to->tls, request, size) != size) errx(1, "cannot send");
}

// Reads one TLS record, and counts the lines of the replies.
static void receive(struct connection *from) {
  char bytes[1 << 14];
  int size = SSL_read(from->tls, bytes, sizeof bytes);
  if (size <= 0 && SSL_get_error(from->tls, size) != SSL_ERROR_WANT_READ) errx(1, "the server has closed a connection");
  for (int at = 0; at < size; from->last = bytes[at++]) {
    if (from->last == '\n' && bytes[at] == '-') errx(1, "%.*s", size - at, bytes + at);
    from->lines += bytes[at] == '\n';
  }
}

int main(int count, char **words) {
  if (count != 7 || chdir(words[2])) errx(64, "usage: valkeybench PORT CERTDIR CONNECTIONS WINDOW BYTES SECONDS");
  int connections = atoi(words[3]), window = atoi(words[4]), bytes = atoi(words[5]), poll = epoll_create1(0), size = 0;
  SSL_CTX *context = SSL_CTX_new(TLS_client_method());
  SSL_CTX_use_certificate_chain_file(context, "client.crt");
  SSL_CTX_use_PrivateKey_file(context, "client.key", SSL_FILETYPE_PEM);
  SSL_CTX_load_verify_file(context, "ca.crt");
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
  SSL_CTX_clear_mode(context, SSL_MODE_AUTO_RETRY);
  char *request = malloc((window + 2) * (bytes + 64));
  for (int record = 0; record < window; record++) {
    size += sprintf(request + size, "*5\r\n$4\r\nXADD\r\n$3\r\nlog\r\n$1\r\n*\r\n$1\r\nv\r\n$%d\r\n%0*d\r\n", bytes, bytes, 0);
  }
  // A replica that is asked before it has synced reports its sync up to a second later. After WAIT, it has synced.
  size += sprintf(request + size, "*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n");
  // The primary and one replica, without a timeout.
  size += sprintf(request + size, "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n");
  struct connection *all = calloc(connections, sizeof *all);
  for (struct connection *each = all; each < all + connections; each++) {
    struct sockaddr_in address = {AF_INET, htons(atoi(words[1])), {htonl(INADDR_LOOPBACK)}};
    int made = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(made, (struct sockaddr *)&address, sizeof address)) err(1, "connect");
    setsockopt(made, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    SSL_set_fd(each->tls = SSL_new(context), made);
    if (SSL_connect(each->tls) != 1) errx(1, "the TLS handshake has failed");
    epoll_ctl(poll, EPOLL_CTL_ADD, made, &(struct epoll_event){EPOLLIN, {each}});
  }
  double start = seconds(CLOCK_MONOTONIC) + 0.5, end = start + atof(words[6]);
  long total = 0, measured = 0, room = 1024;
  int *times = calloc(room, sizeof *times);
  for (int each = 0; each < connections; each++) transmit(all + each, request, size);
  while (connections > 0) {
    struct epoll_event events[64];
    int ready = epoll_wait(poll, events, 64, 30000);
    if (ready == 0) errx(1, "no reply within 30 s");
    while (ready-- > 0) {
      struct connection *each = events[ready].data.ptr;
      receive(each);
      // An id has two lines, the reply to WAIT one, and that to WAITAOF three.
      if (each->lines < 2 * window + 4) continue;
      double now = seconds(CLOCK_MONOTONIC);
      total += window;
      if (measured == room) times = realloc(times, (room *= 2) * sizeof *times);
      if (start <= now && now < end) times[measured++] = (now - each->sent) * 1e6;
      if (now < end) transmit(each, request, size); else connections--;
    }
  }
  qsort(times, measured, sizeof *times, by_value);
  printf("{\"n\":%ld,\"total\":%ld,\"secs\":%f,\"p50_us\":%d,\"p99_us\":%d,\"client_cpu_s\":%f}\n", measured * window, total,
         end - start, times[measured / 2], times[measured * 99 / 100], seconds(CLOCK_PROCESS_CPUTIME_ID));
}
