"""A program that uses the Python client: prints each record of the log as `distlog-client consume --format '%o %v'` does.

    consumer_program.py [--cursor NAME] [--commit-every SECONDS] [--from OFFSET]

Servers and certificates come from the environment.
"""

import argparse
import sys

import distlog


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--cursor", default="")
    options.add_argument("--commit-every", type=float, default=1)
    options.add_argument("--from", type=int, dest="start", default=0)
    options = options.parse_args()
    out = sys.stdout.buffer
    with distlog.Client() as client:
        if options.cursor:
            for record in client.consume(cursor=options.cursor, commit_every=options.commit_every):
                out.write(b"%d %s\n" % (record.offset, record.value))
                out.flush()
        for batch in client.batches(options.start):
            out.write(b"".join(b"%d %s\n" % (record.offset, record.value) for record in batch))
            out.flush()


if __name__ == "__main__":
    main()
