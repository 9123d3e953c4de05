"""A transactional outbox with PostgreSQL. Arguments: the addresses of the nodes.

The database connection is configured by libpq's environment variables, such as PGHOST.
"""

import sys

import psycopg
from raftbroker import BlockingClient

# The tables are temporary only so that the example leaves nothing in your database.
SCHEMA = """
CREATE TEMPORARY TABLE invoices (id bigint PRIMARY KEY, cents bigint NOT NULL);
CREATE TEMPORARY TABLE outbox (
  seq      bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  event_id uuid  NOT NULL DEFAULT gen_random_uuid(),
  subject  text  NOT NULL,
  body     bytea NOT NULL
);
"""


def issue_invoice(db: psycopg.Connection, invoice: int, cents: int) -> None:
    """Writes an invoice and its event atomically."""
    with db.transaction():
        db.execute("INSERT INTO invoices VALUES (%s, %s)", [invoice, cents])
        db.execute("INSERT INTO outbox (subject, body) VALUES (%s, %s)", [f"invoices.{invoice}", b"issued"])


def relay(db: psycopg.Connection, broker: BlockingClient) -> None:
    """Publishes events until the outbox is empty. In production, one process calls this periodically."""
    while rows := db.execute("SELECT seq, event_id::text, subject, body FROM outbox ORDER BY seq LIMIT 100").fetchall():
        for seq, event_id, subject, body in rows:
            message_id = broker.publish(subject, body, idempotency_key=event_id, headers={"event-id": event_id})
            print(f"published {subject} with ID {message_id}")
            db.execute("DELETE FROM outbox WHERE seq = %s", [seq])


def main() -> None:
    with psycopg.connect(autocommit=True) as db, BlockingClient(sys.argv[1:] or ["127.0.0.1:9091"]) as broker:
        db.execute(SCHEMA)
        issue_invoice(db, 17, 4200)
        with db.transaction(force_rollback=True):
            issue_invoice(db, 18, 990)
        print("invoice 17 is committed, and invoice 18 is rolled back")

        # Rolling back the relay's DELETE has the same effect as a crash right after the publish.
        with db.transaction(force_rollback=True):
            relay(db, broker)
        print("the relay crashes and restarts")
        relay(db, broker)


if __name__ == "__main__":
    main()
