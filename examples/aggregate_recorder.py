"""An AggregateRecorder for the eventsourcing package (https://eventsourcing.readthedocs.io)."""

from collections.abc import Sequence
from itertools import pairwise
from urllib.parse import quote
from uuid import UUID

from eventsourcing.persistence import AggregateRecorder, IntegrityError, NotSupportedError, StoredEvent
from raftbroker import AppendMessage, BlockingClient, BrokerError, Message, Start


class BrokerRecorder(AggregateRecorder):
    """Stores each aggregate in one subject under the prefix. IDs may skip, so versions are kept in a header."""

    def __init__(self, broker: BlockingClient, prefix: str) -> None:
        self._broker = broker
        self._prefix = prefix

    def insert_events(self, stored_events: Sequence[StoredEvent], **kwargs: object) -> None:
        if not stored_events:
            return
        subject, *others = {self._subject(event.originator_id) for event in stored_events}
        if others:
            raise NotSupportedError("an append cannot span subjects; save one aggregate at a time")
        head = self._broker.head(subject)
        versions = [_version(head.message)] if head.message else []
        versions += [event.originator_version for event in stored_events]
        if any(earlier >= later for earlier, later in pairwise(versions)):
            raise IntegrityError(f"the versions of {subject} must increase, but would be {versions}")
        messages = [
            AppendMessage(event.state, {"version": str(event.originator_version), "topic": event.topic})
            for event in stored_events
        ]
        try:
            self._broker.append(subject, messages, expected_last_id=head.last_id)
        except BrokerError as error:
            if error.reason == "UNEXPECTED_LAST_ID":
                raise IntegrityError(str(error)) from error
            raise

    def select_events(
        self,
        originator_id: UUID | str,
        *,
        gt: int | None = None,
        lte: int | None = None,
        desc: bool = False,
        limit: int | None = None,
    ) -> list[StoredEvent]:
        subject = self._subject(originator_id)
        if desc and limit == 1 and lte is None:
            messages = [last] if (last := self._broker.last(subject)) else []
        else:
            messages = list(self._broker.read(subject, Start.id(1)))
        return [
            StoredEvent(originator_id, _version(message), message.headers["topic"], message.body)
            for message in (reversed(messages) if desc else messages)
            if (gt is None or _version(message) > gt) and (lte is None or _version(message) <= lte)
        ][:limit]

    def _subject(self, originator_id: UUID | str) -> str:
        return f"{self._prefix}." + quote(str(originator_id), safe="").replace(".", "%2E")


def _version(message: Message) -> int:
    return int(message.headers["version"])
