"""The consumer group administration API."""

from collections.abc import AsyncGenerator, Sequence
from typing import Any

from raftbroker.calls import call, pages
from raftbroker.contract import admin_pb2 as admin
from raftbroker.contract.admin_pb2 import (
    DeadLetter,
    GroupDescription,
    GroupSettings,
    GroupStart,
    Position,
    Retry,
    WorkerDescription,
)
from raftbroker.nodes import Nodes

_ADMIN = "/broker.admin.Admin/"
_init_settings = GroupSettings.__init__


def _init_checked_settings(self: GroupSettings, **fields: Any) -> None:  # noqa: ANN401 (the generated signature applies)
    if isinstance(subjects := fields.get("subjects"), str):
        raise TypeError(f"subjects is a string; pass a list, such as [{subjects!r}]")
    _init_settings(self, **fields)


# Protobuf would split a string into one subject per character, and its classes cannot be subclassed.
GroupSettings.__init__ = _init_checked_settings  # type: ignore[method-assign, assignment]


class Groups:
    """Manages consumer groups and their dead letters. Calls for a nonexistent group or dead letter fail with
    GROUP_NOT_FOUND or DEAD_LETTER_NOT_FOUND."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes

    async def create(self, group: str, settings: GroupSettings, start: GroupStart | None = None) -> GroupDescription:
        """Creates a group, which by default starts at the earliest messages of its subjects. An existing group is left
        unchanged; the call fails with GROUP_EXISTS if the existing group has different subjects, ordering or fairness
        depth."""
        request = admin.CreateGroupRequest(name=group, settings=settings, start=start)
        return await call(self._nodes, _ADMIN + "CreateGroup", request, GroupDescription)

    async def list(self) -> AsyncGenerator[GroupDescription]:
        """Yields the groups, sorted by name. Results are fetched one page at a time."""
        request = admin.ListGroupsRequest()
        async for page in pages(self._nodes, _ADMIN + "ListGroups", request, admin.ListGroupsResponse):
            for group in page.groups:
                yield group

    async def describe(self, group: str) -> GroupDescription:
        """Returns a group's description, including its backlog."""
        request = admin.DescribeGroupRequest(name=group)
        return await call(self._nodes, _ADMIN + "DescribeGroup", request, GroupDescription)

    async def update(self, group: str, settings: GroupSettings) -> GroupDescription:
        """Updates the given settings and leaves the others unchanged."""
        request = admin.UpdateGroupRequest(name=group, settings=settings)
        return await call(self._nodes, _ADMIN + "UpdateGroup", request, GroupDescription)

    async def pause(self, group: str) -> GroupDescription:
        """Stops deliveries. Workers can still settle the messages they hold."""
        return await self.update(group, GroupSettings(paused=True))

    async def resume(self, group: str) -> GroupDescription:
        """Resumes deliveries to a paused group."""
        return await self.update(group, GroupSettings(paused=False))

    async def seek(self, group: str, start: GroupStart) -> GroupDescription:
        """Moves the group's cursor in all of its subjects. Workers lose their leases."""
        return await self._seek(admin.SeekGroupRequest(name=group, start=start))

    async def seek_subject(self, group: str, subject: str, id: int) -> GroupDescription:
        """Moves the group's cursor in one subject so that `id` is delivered next."""
        return await self._seek(admin.SeekGroupRequest(name=group, message=admin.SubjectId(subject=subject, id=id)))

    async def _seek(self, request: admin.SeekGroupRequest) -> GroupDescription:
        # Send at most once, because a repeated seek would redeliver messages that were settled in the meantime.
        return await call(self._nodes, _ADMIN + "SeekGroup", request, GroupDescription, once=True)

    async def delete(self, group: str) -> None:
        """Deletes a group and its dead letters, and stops its workers. The subjects keep their messages."""
        request = admin.DeleteGroupRequest(name=group)
        await call(self._nodes, _ADMIN + "DeleteGroup", request, admin.DeleteGroupResponse, once=True)

    async def workers(self, group: str) -> Sequence[WorkerDescription]:
        """Returns the workers, sorted by name, with the messages that they hold."""
        request = admin.ListWorkersRequest(group=group)
        return (await call(self._nodes, _ADMIN + "ListWorkers", request, admin.ListWorkersResponse)).workers

    async def retries(self, group: str) -> AsyncGenerator[Retry]:
        """Yields the messages awaiting a retry, sorted by subject and ID. Results are fetched one page at a time."""
        request = admin.ListRetriesRequest(group=group)
        async for page in pages(self._nodes, _ADMIN + "ListRetries", request, admin.ListRetriesResponse):
            for retry in page.retries:
                yield retry

    async def positions(self, subject: str) -> Sequence[Position]:
        """Returns each group's position in a subject, sorted by group."""
        request = admin.ListPositionsRequest(subject=subject)
        return (await call(self._nodes, _ADMIN + "ListPositions", request, admin.ListPositionsResponse)).positions

    async def dead_letters(self, group: str) -> AsyncGenerator[DeadLetter]:
        """Yields the dead letters without their bodies, sorted by subject and ID. Results are fetched one page at a
        time."""
        request = admin.ListDeadLettersRequest(group=group)
        async for page in pages(self._nodes, _ADMIN + "ListDeadLetters", request, admin.ListDeadLettersResponse):
            for letter in page.dead_letters:
                yield letter

    async def read_dead_letter(self, group: str, subject: str, id: int) -> DeadLetter:
        """Returns a dead letter with its body and headers."""
        request = admin.DeadLetterRequest(group=group, subject=subject, id=id)
        return await call(self._nodes, _ADMIN + "ReadDeadLetter", request, DeadLetter)

    async def resend_dead_letter(self, group: str, subject: str, id: int) -> int:
        """Redelivers a dead letter to its group and removes the dead letter. Returns the ID assigned to the message."""
        request = admin.DeadLetterRequest(group=group, subject=subject, id=id)
        kind = admin.ResendDeadLetterResponse
        return (await call(self._nodes, _ADMIN + "ResendDeadLetter", request, kind, once=True)).id

    async def drop_dead_letter(self, group: str, subject: str, id: int) -> None:
        """Removes a dead letter."""
        request = admin.DeadLetterRequest(group=group, subject=subject, id=id)
        await call(self._nodes, _ADMIN + "DropDeadLetter", request, admin.DropDeadLetterResponse, once=True)
