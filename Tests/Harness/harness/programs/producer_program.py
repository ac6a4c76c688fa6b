"""A program that uses the Python client: writes each line of its input as a record, and prints the offsets.

Servers and certificates come from the environment.
"""

import collections
import sys

import distlog


def main():
    waiting = collections.deque()
    with distlog.Client() as client, client.producer(max_records=5000) as producer:
        for line in sys.stdin.buffer:
            waiting.append(producer.send(line.rstrip(b"\n")))
            if waiting[0].done():
                show(waiting)
        producer.close()
        show(waiting)


def show(waiting):
    """Prints the offsets of the acknowledged records."""
    lines = []
    while waiting and waiting[0].done():
        lines.append("%d\n" % waiting.popleft().result())
    sys.stdout.write("".join(lines))
    sys.stdout.flush()


if __name__ == "__main__":
    main()
