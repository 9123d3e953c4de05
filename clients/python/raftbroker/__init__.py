"""A small client of RaftBroker: `Client` for asyncio, `BlockingClient` for threads. It publishes each message once,
subscribes without gaps or duplicates, fetches messages, and works for groups. It needs only one node of the cluster
that it can reach."""

from raftbroker import _environment as _environment
from raftbroker.blocking import BlockingClient, BlockingPublisher
from raftbroker.client import Client
from raftbroker.contract.admin_pb2 import (
    GroupDescription,
    GroupSettings,
    GroupStart,
    SubjectDescription,
    SubjectSettings,
)
from raftbroker.contract.broker_pb2 import GroupStatus
from raftbroker.delivery import Delivery
from raftbroker.errors import BrokerError
from raftbroker.message import Message, Reach, Start
from raftbroker.options import ClientOptions, ConsumeOptions, Event, PublishOptions, Tls
from raftbroker.publisher import Publisher

__all__ = [
    "BlockingClient",
    "BlockingPublisher",
    "BrokerError",
    "Client",
    "ClientOptions",
    "ConsumeOptions",
    "Delivery",
    "Event",
    "GroupDescription",
    "GroupSettings",
    "GroupStart",
    "GroupStatus",
    "Message",
    "PublishOptions",
    "Publisher",
    "Reach",
    "Start",
    "SubjectDescription",
    "SubjectSettings",
    "Tls",
]
