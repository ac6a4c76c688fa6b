"""Moves the rows of a PostgreSQL table into a queue: outbox.py postgresql://... It needs `pip install "psycopg[binary]"`.

The application inserts a row in the transaction that needs the job, so there is a job exactly if that commits:

    INSERT INTO outbox (body) VALUES ('welcome ann@example.com');
"""

import sys
import time

import psycopg

import distlog

TABLE: str = "CREATE TABLE IF NOT EXISTS outbox (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, body text NOT NULL)"

with distlog.Client() as client, psycopg.connect(sys.argv[1], autocommit=True) as database:
    database.execute(TABLE)
    # After a crash between adding and deleting, the rows are added again. The queue drops them if that is within its window.
    client.create_queue("emails", if_not_exists=True, id_window=86_400)
    with client.producer(log="emails") as producer:
        while True:
            with database.transaction():
                rows = database.execute("SELECT id, body FROM outbox ORDER BY id LIMIT 1000 FOR UPDATE SKIP LOCKED").fetchall()
                for number, body in rows:
                    producer.send(body, id=f"outbox-{number}")
                if rows:
                    producer.flush()
                    database.execute("DELETE FROM outbox WHERE id = ANY(%s)", [[number for number, _ in rows]])
            if not rows:
                time.sleep(0.2)
