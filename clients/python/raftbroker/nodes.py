"""The nodes of a cluster."""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence
from weakref import WeakSet

import grpc

from raftbroker.node import SILENCE, Node
from raftbroker.options import ClientOptions, Event

_SHORTEST_LIFE = 1.0
"""How many seconds a connection gets before it is replaced. Many calls may fail at the same time."""


class Nodes:
    """The nodes that a client knows. All calls use one node until it fails, then the next one. Only publishes go to the
    leader if a node names it."""

    def __init__(self, addresses: Sequence[str], options: ClientOptions) -> None:
        if isinstance(addresses, str) or not addresses:
            raise TypeError(f"the addresses are {addresses!r}; give a list with HOST:PORT of each node")
        self.timeout = options.get("timeout", 30.0)
        if self.timeout <= 0:
            raise ValueError(f"the timeout is {self.timeout}; it must be above 0")
        self.silence = max(SILENCE, self.timeout)
        self.options = options
        self._observe = options.get("observe")
        # Whether any node has ever answered, which shows that the addresses are right.
        self.answered = False
        self.closed = False
        # In the order in which to try them: a node that fails becomes the last one.
        self._nodes = [Node(address, options) for address in addresses]
        self._leader: Node | None = None
        # Also has the nodes that were replaced, while calls use them.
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
        """The leader if it is known, otherwise the current node."""
        return self._leader or self.current

    def follow(self, address: str) -> bool:
        """Publishes at the leader from now on, because other nodes only forward to it, and returns whether it does. A
        node whose address the client was not given, or to which it is not connected, may be out of reach."""
        for node in self._nodes:
            if node.address == address and not self.closed:
                # If it is not connected yet, this connects it, and a later answer names it again.
                if node.channel.get_state(try_to_connect=True) is not grpc.ChannelConnectivity.READY:
                    return False
                self._leader = node
                return True
        return False

    def report(self, node: Node, event: Event) -> None:
        """Learns from an event at a node, and passes it to the observer."""
        if self.closed:
            return
        self.answered |= event.error is None or event.error.reason != ""
        if event.error and event.error.is_outage:
            self.leave(node)
        try:
            if self._observe:
                self._observe(event)
        except Exception:
            logging.getLogger("raftbroker").exception("the observer failed")

    def leave(self, node: Node) -> None:
        """Tries all other nodes before this one, and then this one on a new connection. Its address may be a name for
        several nodes, or a proxy, so another connection may reach a node that works."""
        if node not in self._nodes:
            return  # Another call has replaced it.
        if node is self._leader:
            self._leader = None
        self._nodes.remove(node)
        if time.monotonic() - node.created >= _SHORTEST_LIFE and not self.closed:
            node.retire()
            node = Node(node.address, self.options, any_address=True)
            self.all.add(node)
            node.channel.get_state()  # creates the channel, because gRPC shuts down whenever it has none
        self._nodes.append(node)

    async def close(self) -> None:
        self.closed = True
        for node in list(self.all):
            await node.close()
