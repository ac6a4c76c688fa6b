// An HTTP/1.1 server on loopback that answers each POST at once, with 204. Prints its port, and runs until it is killed.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { most_events = 256, most_request_bytes = 8192 };

struct connection {
  int socket;
  size_t size;
  char request[most_request_bytes + 1];
};

static long checked(long result, const char *what) {
  if (result < 0) err(1, "%s", what);
  return result;
}

static void watch(int poller, int socket) {
  struct connection *connection = calloc(1, sizeof *connection);
  if (!connection) err(1, "calloc");
  connection->socket = socket;
  checked(epoll_ctl(poller, EPOLL_CTL_ADD, socket, &(struct epoll_event){EPOLLIN, {.ptr = connection}}), "epoll_ctl");
}

// A client sends its next request only after the answer.
static void serve(struct connection *connection) {
  static const char answer[] = "HTTP/1.1 204 No Content\r\n\r\n", length_name[] = "\r\ncontent-length:";
  char *request = connection->request;
  ssize_t count = read(connection->socket, request + connection->size, most_request_bytes - connection->size);
  if (count <= 0) {
    close(connection->socket);
    free(connection);
    return;
  }
  connection->size += count;
  request[connection->size] = 0;
  char *head_end = strstr(request, "\r\n\r\n"), *length = strcasestr(request, length_name);
  if (!head_end) return;
  if (!length) errx(1, "a request has no Content-Length");
  if (request + connection->size < head_end + 4 + atol(length + strlen(length_name))) return;
  connection->size = 0;
  send(connection->socket, answer, strlen(answer), MSG_NOSIGNAL);
}

int main(void) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  int listener = checked(socket(AF_INET, SOCK_STREAM, 0), "socket"), poller = checked(epoll_create1(0), "epoll_create1");
  checked(bind(listener, (struct sockaddr *)&address, sizeof address), "bind");
  checked(listen(listener, 1024), "listen");
  checked(getsockname(listener, (struct sockaddr *)&address, &(socklen_t){sizeof address}), "getsockname");
  printf("%d\n", ntohs(address.sin_port));
  fflush(stdout);
  watch(poller, listener);
  for (;;) {
    struct epoll_event events[most_events];
    int count = epoll_wait(poller, events, most_events, -1);
    for (int each = 0; each < count; each++) {
      struct connection *connection = events[each].data.ptr;
      if (connection->socket == listener) watch(poller, checked(accept(listener, NULL, NULL), "accept"));
      else serve(connection);
    }
  }
}
