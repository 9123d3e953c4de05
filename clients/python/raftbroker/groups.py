"""The administration of groups."""

from __future__ import annotations

from raftbroker.calls import call
from raftbroker.contract import admin_pb2 as admin
from raftbroker.contract.admin_pb2 import GroupDescription, GroupSettings, GroupStart
from raftbroker.nodes import Nodes

_ADMIN = "/broker.admin.Admin/"


class Groups:
    """Administers groups. A group that does not exist gives the reason GROUP_NOT_FOUND."""

    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes

    async def create(self, group: str, settings: GroupSettings, start: GroupStart | None = None) -> GroupDescription:
        """Creates a group; without a start, at the earliest messages of its subjects. Fails with GROUP_EXISTS only if
        it exists with other settings."""
        request = admin.CreateGroupRequest(name=group, settings=settings, start=start)
        return await call(self._nodes, _ADMIN + "CreateGroup", request, GroupDescription)

    async def describe(self, group: str) -> GroupDescription:
        """Describes a group, and counts its backlog."""
        request = admin.DescribeGroupRequest(name=group)
        return await call(self._nodes, _ADMIN + "DescribeGroup", request, GroupDescription)

    async def delete(self, group: str) -> None:
        """Deletes a group with its dead letters, and ends its workers. The subjects keep their messages."""
        request = admin.DeleteGroupRequest(name=group)
        await call(self._nodes, _ADMIN + "DeleteGroup", request, admin.DeleteGroupResponse, once=True)
