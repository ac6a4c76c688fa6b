// The least that a server can do for followers.c: one TLS write for each follower and record (measure_followers.py).
//
//   bare_sse FOLLOWERS EVENT_BYTES CERTIFICATE KEY PORT
#include <arpa/inet.h>
#include <err.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <string.h>

// As in followers.c.
enum { PRODUCERS = 32 };

int main(int count, char **words) {
  if (count != 6) errx(64, "usage: bare_sse FOLLOWERS EVENT_BYTES CERTIFICATE KEY PORT");
  int followers = atoi(words[1]), size = atoi(words[2]), listener = socket(AF_INET, SOCK_STREAM, 0);
  SSL_CTX *context = SSL_CTX_new(TLS_server_method());
  SSL_CTX_use_certificate_chain_file(context, words[3]);
  SSL_CTX_use_PrivateKey_file(context, words[4], SSL_FILETYPE_PEM);
  struct sockaddr_in address = {AF_INET, htons(atoi(words[5])), {htonl(INADDR_LOOPBACK)}};
  if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 16)) err(1, "listen");
  puts("listening");
  fflush(stdout);
  SSL **all = calloc(followers + PRODUCERS, sizeof *all);
  char request[512], *event = calloc(size, 1);
  event[size - 1] = '~';
  for (int each = 0; each < followers + PRODUCERS; each++) {
    int accepted = accept(listener, NULL, NULL);
    setsockopt(accepted, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    SSL_set_fd(all[each] = SSL_new(context), accepted);
    if (SSL_accept(all[each]) != 1) errx(1, "the TLS handshake has failed");
    if (each < followers && SSL_read(all[each], request, sizeof request) > 0) SSL_write(all[each], "retry: ", 7);
  }
  for (int record = 0; SSL_read(all[followers + record % PRODUCERS], request, sizeof request) > 0; record++) {
    for (int each = 0; each < followers; each++) {
      if (SSL_write(all[each], event, size) != size) errx(1, "cannot send");
    }
  }
}
