"""The retention policy administration API."""

from collections.abc import Sequence

from raftbroker.calls import call
from raftbroker.contract import admin_pb2 as admin
from raftbroker.contract.admin_pb2 import RetentionPolicy, SetRetentionResponse
from raftbroker.nodes import Nodes

_ADMIN = "/broker.admin.Admin/"


class Retention:
    """Manages retention policies, which apply to the subjects that match a pattern."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes

    async def set(self, policy: RetentionPolicy) -> None:
        """Sets a pattern's policy, replacing any existing policy."""
        await call(self._nodes, _ADMIN + "SetRetention", admin.SetRetentionRequest(policy=policy), SetRetentionResponse)

    async def dry_run(self, policy: RetentionPolicy) -> SetRetentionResponse:
        """Returns a report of what a policy would remove now, without applying it."""
        request = admin.SetRetentionRequest(policy=policy, dry_run=True)
        return await call(self._nodes, _ADMIN + "SetRetention", request, SetRetentionResponse)

    async def list(self) -> Sequence[RetentionPolicy]:
        """Returns the policies. The first policy that matches a subject applies to it."""
        request = admin.ListRetentionRequest()
        return (await call(self._nodes, _ADMIN + "ListRetention", request, admin.ListRetentionResponse)).policies

    async def delete(self, pattern: str) -> None:
        """Deletes the policy for a pattern, or fails with RETENTION_NOT_FOUND."""
        request = admin.DeleteRetentionRequest(subjects=pattern)
        await call(self._nodes, _ADMIN + "DeleteRetention", request, admin.DeleteRetentionResponse, once=True)
