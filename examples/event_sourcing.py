"""An event-sourced bank account with a snapshot and a projection. Arguments: the addresses of the nodes."""

import json
import sys
from dataclasses import asdict, dataclass
from urllib.parse import quote

from raftbroker import (
    AppendMessage,
    BlockingClient,
    BrokerError,
    GroupSettings,
    RetentionPolicy,
    Start,
    SubjectSettings,
)

FEE = 1
MAX_ATTEMPTS = 10


@dataclass
class Account:
    subject: str
    balance: int = 0
    version: int = 0  # the number of events
    last_id: int = 0  # the ID of the last event; unlike versions, IDs may skip


def subject_of(owner: str) -> str:
    """Escapes an arbitrary key as one subject token."""
    return "accounts." + quote(owner, safe="").replace(".", "%2E")


def load(broker: BlockingClient, subject: str) -> Account:
    """Starts from the latest snapshot, and applies the events after it."""
    snapshot = broker.last(f"snapshots.{subject}")
    account = Account(**json.loads(snapshot.body)) if snapshot else Account(subject)
    try:
        for event in broker.read(subject, Start.id(account.last_id + 1)):
            account.balance += json.loads(event.body)["amount"]
            account.version, account.last_id = int(event.headers["version"]), event.id
    except BrokerError as error:
        if error.reason != "MESSAGE_REMOVED" or broker.last(f"snapshots.{subject}") == snapshot:
            raise
        return load(broker, subject)  # a newer snapshot covers the purged events
    return account


def save(broker: BlockingClient, account: Account, events: list[tuple[str, int]]) -> None:
    """Stores all events, or none if the account has changed since it was loaded."""
    messages = [
        AppendMessage(json.dumps({"type": kind, "amount": amount}), {"version": str(version)})
        for version, (kind, amount) in enumerate(events, account.version + 1)
    ]
    broker.append(account.subject, messages, expected_last_id=account.last_id)


def withdraw(broker: BlockingClient, account: Account, amount: int) -> str:
    """After a conflict, reloads the account and decides again."""
    for _ in range(MAX_ATTEMPTS):
        if account.balance < amount + FEE:
            return "insufficient funds"
        try:
            save(broker, account, [("withdrawn", -amount), ("fee charged", -FEE)])
        except BrokerError as error:
            if error.reason != "UNEXPECTED_LAST_ID":
                raise
            print(f"conflict: expected last ID {account.last_id}, found {error.last_id}")
            account = load(broker, account.subject)
        else:
            return "done"
    return "too many conflicts"


def project(broker: BlockingClient, until: Account) -> None:
    """Builds a table of balances. A real projection keeps running, and updates each row in a database transaction."""
    broker.groups.create("balances", GroupSettings(subjects=["accounts.*"]))
    rows: dict[str, tuple[int, int]] = {}
    for message in broker.consume("balances"):
        with message:
            balance, last_id = rows.get(message.subject, (0, 0))
            if message.id > last_id:  # otherwise, this is a redelivery
                event = json.loads(message.body)
                balance += event["amount"]
                rows[message.subject] = balance, message.id
                print(f"projection: {event['type']}, balance {balance}")
            if (message.subject, message.id) == (until.subject, until.last_id):
                break
    broker.groups.delete("balances")  # the table is in memory, so the next run starts over


def main() -> None:
    with BlockingClient(sys.argv[1:] or ["127.0.0.1:9091"]) as broker:
        broker.retention.set(RetentionPolicy(subjects="snapshots.>", limits=SubjectSettings(max_messages=1)))
        subject = subject_of("ada@example.org")
        save(broker, load(broker, subject), [("deposited", 100)])

        # Two writers have loaded the same version, and the balance covers only one withdrawal.
        first, second = load(broker, subject), load(broker, subject)
        print("first withdrawal:", withdraw(broker, first, 60))
        print("second withdrawal:", withdraw(broker, second, 60))

        account = load(broker, subject)
        broker.publish(f"snapshots.{subject}", json.dumps(asdict(account)))
        print(f"snapshot at version {account.version}")
        save(broker, account, [("deposited", 5)])

        account = load(broker, subject)
        print(f"{subject}: version {account.version}, balance {account.balance}")
        project(broker, until=account)


if __name__ == "__main__":
    main()
