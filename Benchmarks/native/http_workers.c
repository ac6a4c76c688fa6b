// The HTTP workers of measure_http_workers.py. They share the servers' cores, so they search a response instead of parsing it.
//
//   http_workers CA CERT KEY PORT GROUP LOG drain WORKERS BATCH RECORDS   prints the seconds until all are committed, and its CPU time
//   http_workers CA CERT KEY PORT GROUP LOG idle WORKERS                  waits for records until it is killed
//   http_workers CA CERT KEY PORT GROUP LOG delay TURNS OTHER_LOG         prints the seconds of a write and of a delivery, for each turn
//   http_workers CA CERT KEY PORT GROUP LOG write CALLERS RECORDS         writes one record to a request, and prints the seconds
//
// If GROUP is "-", LOG is a queue.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

enum { BUFFER_BYTES = 1 << 20, HEAD_BYTES = 512, DEFAULT_WAIT = 20, SETTLE_MICROSECONDS = 20000 };

typedef struct {
  SSL *tls;
  long number;
  long results, offset_sum;  // of the last request
  const char *response;      // the last body, in `in`
  char in[BUFFER_BYTES], out[HEAD_BYTES + 2 * BUFFER_BYTES];
} Connection;

static SSL_CTX *context;
static const char *group, *source;
static long port, workers, batch = 100, records;
static atomic_long committed, offset_sum;
static double began;

static double seconds(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static Connection *dial(long number) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  Connection *made = calloc(1, sizeof *made);
  int descriptor = socket(AF_INET, SOCK_STREAM, 0), on = 1;
  if (!made || connect(descriptor, (struct sockaddr *)&address, sizeof address)) err(1, "cannot connect");
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  made->tls = SSL_new(context);
  if (!SSL_set_fd(made->tls, descriptor) || SSL_connect(made->tls) != 1) errx(1, "the TLS handshake has failed");
  made->number = number;
  made->response = "{\"receipt\":\"\",\"records\":[]}";
  return made;
}

static const char *after(const char *text, const char *mark) {
  const char *found = strstr(text, mark);
  if (!found) errx(1, "no %s in a response that ends with %s", mark, text + (strlen(text) > 500 ? strlen(text) - 500 : 0));
  return found + strlen(mark);
}

// The body begins at HEAD_BYTES of `out`, so that one write sends the request.
static void post(Connection *own, const char *kind, const char *name, const char *suffix, int length) {
  char head[HEAD_BYTES];
  int size = sprintf(head, "POST /v1/%s/%.128s%s HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n"
                     "content-length: %d\r\n\r\n", kind, name, suffix, length);
  if (SSL_write(own->tls, memcpy(own->out + HEAD_BYTES - size, head, size), size + length) <= 0) errx(1, "cannot send");
}

static void receive(Connection *own) {
  own->response = NULL;
  for (long have = 0, total = 1; !own->response || have < total;) {
    int count = SSL_read(own->tls, own->in + have, BUFFER_BYTES - 1 - have);
    if (count <= 0) errx(1, "a response ends after %ld bytes", have);
    own->in[have += count] = 0;
    if (own->response || !strstr(own->in, "\r\n\r\n")) continue;
    own->response = after(own->in, "\r\n\r\n");
    const char *length = strcasestr(own->in, "content-length:");
    if (!length) errx(1, "a response has no length: %.500s", own->in);
    total = own->response - own->in + atol(after(length, ":"));
  }
  if (strncmp(own->in, "HTTP/1.1 200", 12)) errx(1, "%s", own->in);
}

static char *copy_string(char *end, const char *text) { return mempcpy(end, text, strchrnul(text, '"') - text); }

static int has_records(const Connection *own) { return *after(own->response, "\"records\":[") != ']'; }

// Reports all records of the last response as handled.
static void ask_for_work(Connection *own, double wait) {
  char *body = own->out + HEAD_BYTES, *end = body;
  int is_queue = !strcmp(group, "-");
  end += sprintf(end, "{\"worker\":\"w%ld\",\"max\":%ld,\"wait\":%.3f,", own->number, batch, wait);
  if (!is_queue) end += sprintf(end, "\"logs\":[\"%.128s\"],", source);
  end = stpcpy(end, "\"receipt\":\"");
  end = stpcpy(copy_string(end, after(own->response, "\"receipt\":\"")), "\",\"results\":[");
  own->results = own->offset_sum = 0;
  for (const char *id = own->response, *offset = id; (id = strstr(id, "\"id\":\""));) {
    end = stpcpy(end, own->results++ ? ",{\"id\":\"" : "{\"id\":\"");
    end = stpcpy(copy_string(end, id += strlen("\"id\":\"")), "\"}");
    own->offset_sum += atol(offset = after(offset, "\"offset\":"));
  }
  post(own, is_queue ? "queues" : "groups", is_queue ? source : group, "/work", stpcpy(end, "]}") - body);
}

static void receive_work(Connection *own) {
  receive(own);
  after(own->response, "\"notAccepted\":[]");
  if (*after(own->response, "\"receipt\":\"") == '"') errx(1, "a lease has ended: %s", own->response);
}

static void *drain(void *number) {
  for (Connection *own = dial((long)number);;) {
    ask_for_work(own, has_records(own) ? 0 : DEFAULT_WAIT);  // a wait would hide the time of the last commit
    receive_work(own);
    offset_sum += own->offset_sum;
    if (!own->results || (committed += own->results) < records) continue;
    if (committed != records || offset_sum != records * (records - 1) / 2) errx(1, "the records were not handled once each");
    dprintf(STDOUT_FILENO, "%f %f\n", seconds(CLOCK_MONOTONIC) - began, seconds(CLOCK_PROCESS_CPUTIME_ID));
    _exit(0);
  }
}

static void *idle(void *number) {
  // One joins at a time: a burst of joins is no part of the measurement.
  static pthread_mutex_t joining = PTHREAD_MUTEX_INITIALIZER;
  pthread_mutex_lock(&joining);
  Connection *own = dial((long)number);
  ask_for_work(own, 0);
  receive_work(own);
  pthread_mutex_unlock(&joining);
  // The first waits differ, so that the requests are spread evenly.
  for (double wait = (double)DEFAULT_WAIT * own->number / workers;; wait = DEFAULT_WAIT) {
    ask_for_work(own, wait);
    receive_work(own);
  }
  return NULL;
}

static void *write_records(void *number) {
  for (Connection *own = dial((long)number);;) {
    char *body = own->out + HEAD_BYTES, *end = stpcpy(body, "{\"value\":[\"");
    end = stpcpy((char *)memset(end, 'a', 124) + 124, "\"]}");
    post(own, "records", source, "", end - body);
    receive(own);
    if (++committed != records) continue;
    dprintf(STDOUT_FILENO, "%f\n", seconds(CLOCK_MONOTONIC) - began);
    _exit(0);
  }
}

// Waits until the servers are idle, and sends a record. Returns the time of that.
static double begin_write(Connection *own, const char *log) {
  usleep(SETTLE_MICROSECONDS);
  double now = seconds(CLOCK_MONOTONIC);
  post(own, "records", log, "", sprintf(own->out + HEAD_BYTES, "{\"key\":%d,\"value\":[\"%0124d\"]}", rand() % 1000, 0));
  return now;
}

static void delay(long turns, const char *other_log) {
  Connection *worker = dial(0), *writer = dial(0);
  while (turns--) {
    ask_for_work(worker, DEFAULT_WAIT);
    double start = begin_write(writer, other_log);
    receive(writer);
    double written = seconds(CLOCK_MONOTONIC) - start;
    start = begin_write(writer, source);
    for (receive_work(worker); !has_records(worker); receive_work(worker)) ask_for_work(worker, DEFAULT_WAIT);
    printf("%f %f\n", written, seconds(CLOCK_MONOTONIC) - start);
    receive(writer);
  }
}

int main(int count, char **words) {
  int writes = count == 10 && !strcmp(words[7], "write");
  const char *mode = count == 9 ? "idle" : writes ? "write" : count == 10 ? "delay" : count == 11 ? "drain" : NULL;
  if (!mode || strcmp(words[7], mode)) errx(64, "the first lines of http_workers.c list the arguments");
  context = SSL_CTX_new(TLS_client_method());
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
  SSL_CTX_set_read_ahead(context, 1);
  if (!SSL_CTX_load_verify_file(context, words[1]) || !SSL_CTX_use_certificate_chain_file(context, words[2]) ||
      !SSL_CTX_use_PrivateKey_file(context, words[3], SSL_FILETYPE_PEM))
    errx(1, "cannot load the certificates");
  port = atol(words[4]), group = words[5], source = words[6];
  if (!strcmp(mode, "delay")) {
    delay(atol(words[8]), words[9]);
    return 0;
  }
  workers = atol(words[8]);
  if (!strcmp(mode, "drain")) batch = atol(words[9]), records = atol(words[10]);
  if (writes) records = atol(words[9]);
  void *(*work)(void *) = writes ? write_records : records ? drain : idle;
  began = seconds(CLOCK_MONOTONIC);
  for (long number = 0; number < workers; number++) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, work, (void *)number)) errx(1, "cannot start worker %ld", number);
  }
  pause();
}
