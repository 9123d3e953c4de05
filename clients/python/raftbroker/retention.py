"""The administration of retention policies."""

from __future__ import annotations

from collections.abc import Sequence

from raftbroker.calls import call
from raftbroker.contract import admin_pb2 as admin
from raftbroker.contract.admin_pb2 import RetentionPolicy, SetRetentionResponse
from raftbroker.nodes import Nodes

_ADMIN = "/broker.admin.Admin/"


class Retention:
    """Administers retention policies, which say what the subjects of a pattern keep."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes

    async def set(self, policy: RetentionPolicy) -> None:
        """Sets the policy of a pattern, and replaces its previous one."""
        await call(self._nodes, _ADMIN + "SetRetention", admin.SetRetentionRequest(policy=policy), SetRetentionResponse)

    async def dry_run(self, policy: RetentionPolicy) -> SetRetentionResponse:
        """Returns what a policy would remove now, and changes nothing."""
        request = admin.SetRetentionRequest(policy=policy, dry_run=True)
        return await call(self._nodes, _ADMIN + "SetRetention", request, SetRetentionResponse)

    async def list(self) -> Sequence[RetentionPolicy]:
        """Returns the policies. A subject follows the first one that matches it."""
        request = admin.ListRetentionRequest()
        return (await call(self._nodes, _ADMIN + "ListRetention", request, admin.ListRetentionResponse)).policies

    async def delete(self, pattern: str) -> None:
        """Deletes the policy of a pattern, or fails with RETENTION_NOT_FOUND."""
        request = admin.DeleteRetentionRequest(subjects=pattern)
        await call(self._nodes, _ADMIN + "DeleteRetention", request, admin.DeleteRetentionResponse, once=True)
