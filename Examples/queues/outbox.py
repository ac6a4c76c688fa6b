"""Moves the rows of a PostgreSQL table into a queue: outbox.py postgresql://... It needs `pip install "psycopg[binary]"`.

The application inserts a row in the transaction that needs the job, so there is a job exactly if that commits:

    INSERT INTO outbox (body) VALUES ('welcome ann@example.com');

A row that is too large for a job stays in the table, with the reason in `error`. Set that to NULL to try it again.
"""

import contextlib
import logging
import sys
import time

import psycopg

import distlog

# A job's id is a UUID, since `number` repeats after TRUNCATE ... RESTART IDENTITY, and the queue would drop the new job.
TABLE: str = """CREATE TABLE IF NOT EXISTS outbox (
    number bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    id uuid NOT NULL DEFAULT gen_random_uuid(),
    body text NOT NULL,
    error text)"""
NEXT_ROWS: str = "SELECT number, id, body FROM outbox WHERE error IS NULL ORDER BY number LIMIT 1000 FOR UPDATE SKIP LOCKED"
# After a crash between adding and deleting, the rows are added again. The queue drops them if that is within this time.
ID_WINDOW_SECONDS: int = 86_400


def move_rows(database: psycopg.Connection, producer: distlog.Producer) -> int:
    """Returns the number of rows that it has found."""
    with database.transaction():
        rows = database.execute(NEXT_ROWS).fetchall()
        sent = {number: producer.send(body, id=str(id)) for number, id, body in rows}
        with contextlib.suppress(distlog.DistlogError):  # each future has its own error
            producer.flush()
        added: list[int] = []
        for number, future in sent.items():
            try:
                future.result()
                added.append(number)
            except distlog.DistlogError as error:
                if error.reason not in ("RECORD_TOO_LARGE", "MESSAGE_TOO_LARGE"):
                    raise
                logging.error("row %d stays in the outbox: %s", number, error)
                database.execute("UPDATE outbox SET error = %s WHERE number = %s", [str(error), number])
        if added:
            database.execute("DELETE FROM outbox WHERE number = ANY(%s)", [added])
    return len(rows)


def relay(client: distlog.Client, address: str) -> None:
    queue = client.create_queue("emails", if_not_exists=True)
    if queue.options["id_window"] < ID_WINDOW_SECONDS:  # an operator may have set a longer one
        client.update_queue("emails", id_window=ID_WINDOW_SECONDS)
    with psycopg.connect(address, autocommit=True) as database, client.producer(log="emails") as producer:
        database.execute(TABLE)
        while True:
            if not move_rows(database, producer):
                time.sleep(0.2)


with distlog.Client() as client:
    while True:
        try:
            relay(client, sys.argv[1])
        except (psycopg.OperationalError, distlog.DistlogError) as error:
            logging.warning("starting again in a second, after: %s", error)
            time.sleep(1)
