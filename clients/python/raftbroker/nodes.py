"""The nodes of a cluster."""

import logging
import time
from collections.abc import Sequence
from weakref import WeakSet

import grpc

from raftbroker.node import SILENCE, Node
from raftbroker.options import ClientOptions, Event

_SHORTEST_LIFE = 1.0
"""The minimum age in seconds at which a connection may be replaced, so that many simultaneous call failures cause only
one reconnect."""


class Nodes:
    """Tracks the client's nodes and their connections. All calls use the current node and fail over to the next.
    Publishes are the exception: they go to the leader once a node has returned a leader hint."""

    def __init__(self, addresses: Sequence[str], options: ClientOptions) -> None:
        if isinstance(addresses, str) or not addresses:
            raise TypeError(f"the addresses are {addresses!r}; pass a list of HOST:PORT node addresses")
        self.timeout = options.get("timeout", 30.0)
        if self.timeout <= 0:
            raise ValueError(f"the timeout is {self.timeout}; it must be positive")
        self.silence = max(SILENCE, self.timeout)
        self.options = options
        self._observe = options.get("observe")
        # Whether any node has ever responded, which shows that the addresses are correct.
        self.answered = False
        self.closed = False
        # The nodes in failover order. A failed node moves to the end.
        self._nodes = [Node(address, options) for address in addresses]
        self._preferred: Node | None = None
        # All nodes, including replaced nodes that calls are still using.
        self.all = WeakSet(self._nodes)

    def __len__(self) -> int:
        return len(self._nodes)

    @property
    def addresses(self) -> list[str]:
        return [node.address for node in self._nodes]

    @property
    def current(self) -> Node:
        return self._nodes[0]

    @property
    def to_publish_at(self) -> Node:
        """The preferred node, which is usually the leader, or else the current node."""
        return self._preferred or self.current

    def prefer_other_than(self, address: str) -> None:
        """Routes publishes to another node that is connected, or else to the given address."""
        if not any(self.follow(other) for other in self.addresses if other != address):
            self._preferred = next(node for node in self._nodes if node.address == address)

    def follow(self, address: str) -> bool:
        """Routes future publishes directly to the leader to avoid forwarding, and returns whether it did so. It ignores
        a leader that is not configured or not connected, because that node may be unreachable."""
        for node in self._nodes:
            if node.address == address and not self.closed:
                # Start connecting if necessary. The client can switch later, when another response repeats the leader
                # hint.
                if not node.is_connected(try_to_connect=True):
                    return False
                self._preferred = node
                return True
        return False

    def report(self, node: Node, event: Event) -> None:
        """Updates the node's state from an event and passes the event to the observer."""
        if self.closed:
            return
        self.answered |= event.error is None or event.error.reason != ""
        # A new certificate needs a new connection.
        if event.error and (event.error.is_outage or event.error.code is grpc.StatusCode.UNAUTHENTICATED):
            self.leave(node)
        try:
            if self._observe:
                self._observe(event)
        except Exception:
            logging.getLogger("raftbroker").exception("the observer failed")

    def leave(self, node: Node) -> None:
        """Moves the node to the end of the failover order and replaces its connection. The address may be a proxy or
        resolve to several nodes, so a new connection may reach a healthy node. A handshake in progress continues."""
        if node not in self._nodes:
            return  # Another call has already replaced the node.
        if node is self._preferred:
            self._preferred = None
        self._nodes.remove(node)
        if time.monotonic() - node.created >= _SHORTEST_LIFE and not (self.closed or node.is_connecting):
            node.retire()
            node = Node(node.address, self.options, any_address=True)
            self.all.add(node)
            node.is_connected()  # creates the channel, because gRPC shuts down whenever it has none
        self._nodes.append(node)

    async def close(self) -> None:
        self.closed = True
        for node in list(self.all):
            await node.close()
