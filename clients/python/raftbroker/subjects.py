"""The subject administration API."""

from collections.abc import AsyncGenerator

from raftbroker.calls import call, pages
from raftbroker.contract import admin_pb2 as admin
from raftbroker.contract.admin_pb2 import SubjectDescription, SubjectSettings
from raftbroker.nodes import Nodes

_ADMIN = "/broker.admin.Admin/"


class Subjects:
    """Manages subjects. Calls for a nonexistent subject fail with SUBJECT_NOT_FOUND."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes

    async def create(self, subject: str, settings: SubjectSettings | None = None) -> SubjectDescription:
        """Creates a subject, or fails with SUBJECT_EXISTS. This call is optional, because the first publish creates a
        subject automatically."""
        request = admin.CreateSubjectRequest(subject=subject, settings=settings)
        return await call(self._nodes, _ADMIN + "CreateSubject", request, SubjectDescription, once=True)

    async def update(self, subject: str, settings: SubjectSettings) -> SubjectDescription:
        """Updates the given settings and leaves the others unchanged. 0 removes a limit."""
        request = admin.UpdateSubjectRequest(subject=subject, settings=settings)
        return await call(self._nodes, _ADMIN + "UpdateSubject", request, SubjectDescription)

    async def describe(self, subject: str) -> SubjectDescription:
        """Returns a subject's description, which reflects all changes acknowledged before the call."""
        request = admin.DescribeSubjectRequest(subject=subject)
        return await call(self._nodes, _ADMIN + "DescribeSubject", request, SubjectDescription)

    async def list(self, prefix: str = "") -> AsyncGenerator[SubjectDescription]:
        """Yields the subjects that begin with a prefix, sorted by name. Results are fetched one page at a time."""
        request = admin.ListSubjectsRequest(prefix=prefix)
        async for page in pages(self._nodes, _ADMIN + "ListSubjects", request, admin.ListSubjectsResponse):
            for subject in page.subjects:
                yield subject

    async def purge(self, subject: str, up_to_id: int = 0) -> int:
        """Removes the messages up to the given ID, or all messages if the ID is 0. Returns the lowest ID that may still
        have a message."""
        request = admin.PurgeSubjectRequest(subject=subject, up_to_id=up_to_id)
        # Send a full purge at most once, because a retry would remove messages published in the meantime.
        once = up_to_id == 0
        answer = await call(self._nodes, _ADMIN + "PurgeSubject", request, admin.PurgeSubjectResponse, once=once)
        return answer.first_id

    async def delete(self, subject: str) -> int:
        """Deletes a subject with its messages and settings. Returns the ID that the next message would be assigned."""
        request = admin.DeleteSubjectRequest(subject=subject)
        answer = await call(self._nodes, _ADMIN + "DeleteSubject", request, admin.DeleteSubjectResponse, once=True)
        return answer.next_id
