"""A lightweight RaftBroker client: `Client` for asyncio, `BlockingClient` for threads. It supports exactly-once
publishing, subscriptions without gaps or duplicates, fetches and consumer groups. It needs only one reachable node."""

from raftbroker import _environment as _environment
from raftbroker.blocking import BlockingClient, BlockingPublisher, BlockingReceivedMessage
from raftbroker.client import Client
from raftbroker.contract.admin_pb2 import (
    DeadLetter,
    GroupDescription,
    GroupSettings,
    GroupStart,
    Position,
    RetentionPolicy,
    Retry,
    SubjectDescription,
    SubjectSettings,
    WorkerDescription,
)
from raftbroker.contract.broker_pb2 import GroupStatus
from raftbroker.delivery import Delivery
from raftbroker.errors import BrokerError
from raftbroker.message import AppendMessage, Head, Message, Reach, Start
from raftbroker.options import ClientOptions, ConsumeOptions, Event, PublishOptions, Tls
from raftbroker.publisher import Publisher
from raftbroker.receive import ReceivedMessage

__all__ = [
    "AppendMessage",
    "BlockingClient",
    "BlockingPublisher",
    "BlockingReceivedMessage",
    "BrokerError",
    "Client",
    "ClientOptions",
    "ConsumeOptions",
    "DeadLetter",
    "Delivery",
    "Event",
    "GroupDescription",
    "GroupSettings",
    "GroupStart",
    "GroupStatus",
    "Head",
    "Message",
    "Position",
    "PublishOptions",
    "Publisher",
    "Reach",
    "ReceivedMessage",
    "RetentionPolicy",
    "Retry",
    "Start",
    "SubjectDescription",
    "SubjectSettings",
    "Tls",
    "WorkerDescription",
]
