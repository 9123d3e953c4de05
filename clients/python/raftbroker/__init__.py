"""A small client of RaftBroker: `Client` for asyncio, `BlockingClient` for threads. It publishes each message once,
subscribes without gaps or duplicates, and fetches messages. It works while any node of the cluster can be reached."""

from raftbroker.blocking import BlockingClient, BlockingPublisher
from raftbroker.client import Client
from raftbroker.contract.admin_pb2 import SubjectDescription, SubjectSettings
from raftbroker.errors import BrokerError
from raftbroker.message import Message, Reach, Start
from raftbroker.options import ClientOptions, Event, PublishOptions, Tls
from raftbroker.publisher import Publisher

__all__ = [
    "BlockingClient",
    "BlockingPublisher",
    "BrokerError",
    "Client",
    "ClientOptions",
    "Event",
    "Message",
    "PublishOptions",
    "Publisher",
    "Reach",
    "Start",
    "SubjectDescription",
    "SubjectSettings",
    "Tls",
]
