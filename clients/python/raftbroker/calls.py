"""Calls with failover to the next node."""

import logging
import time
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing

from google.protobuf.message import Message

from raftbroker.contract import admin_pb2 as admin
from raftbroker.contract.broker_pb2 import MessageResponse
from raftbroker.errors import BrokerError
from raftbroker.message import Read, Start
from raftbroker.nodes import Nodes
from raftbroker.options import Event
from raftbroker.retries import Retries
from raftbroker.warnings import HEAD_BEHIND

_PageRequest = (
    admin.ListSubjectsRequest | admin.ListGroupsRequest | admin.ListRetriesRequest | admin.ListDeadLettersRequest
)


async def call[Answer: Message](
    nodes: Nodes, path: str, request: Message, kind: type[Answer], *, once: bool = False, wait: float = 0
) -> Answer:
    """Sends a request to each node in turn until a node responds or rejects it, or the timeout expires. If `once` is
    set, a request that may have reached a node is not retried. `wait` extends the timeouts for a long poll."""
    method = path.rpartition("/")[2]
    encoded = request.SerializeToString()
    retries = Retries(nodes, wait)
    while True:
        node = nodes.current
        began = time.monotonic()
        seconds = min(retries.allowance(len(encoded)), retries.left)
        final = False
        try:
            if once:
                await node.connect(seconds)
                final, seconds = True, retries.left
            answer = kind.FromString(await node.ask(path, encoded, seconds + wait))
        except BrokerError as failure:
            nodes.report(node, Event(method, node.address, 0, time.monotonic() - began, failure))
            if final and failure.may_have_happened:
                raise
            await retries.wait(failure)
        else:
            nodes.report(node, Event(method, node.address, 1, time.monotonic() - began))
            return answer


async def pages[
    Page: (
        admin.ListSubjectsResponse,
        admin.ListGroupsResponse,
        admin.ListRetriesResponse,
        admin.ListDeadLettersResponse,
    )
](nodes: Nodes, path: str, request: _PageRequest, kind: type[Page]) -> AsyncGenerator[Page]:
    """Yields the pages of a list."""
    while True:
        page = await call(nodes, path, request, kind)
        yield page
        if not page.next_page_token:
            return
        request.page_token = page.next_page_token


async def batches(
    nodes: Nodes, subject: str, start: Start, read: Read | None
) -> AsyncGenerator[Sequence[MessageResponse]]:
    """Yields the frames of a subscription. After a stream failure, it resumes after the last frame yielded. A
    read ends once it has caught up, and fails if no frame arrives within the timeout."""
    retries, end_at_head = Retries(nodes), read is not None

    def silence() -> float:
        return retries.left if end_at_head else nodes.silence

    while True:
        node = nodes.current
        served = False
        seconds = min(retries.allowance(), retries.left)
        try:
            async with aclosing(node.batches(start.request(subject, read), seconds, silence)) as received:
                async for frames in received:
                    if not served and start.is_beyond(frames[0]):
                        logging.getLogger("raftbroker").warning("%s: subject=%s", HEAD_BEHIND, subject)
                    served = True
                    start = start.after(frames)
                    progress = [frame.progress for frame in frames if frame.HasField("progress")]
                    nodes.report(node, Event("SubscribeBatches", node.address, len(frames) - len(progress)))
                    known = (each.caught_up or each.catching_up or each.HasField("rollback") for each in progress)
                    if end_at_head and not all(known):
                        raise BrokerError._of_outdated_node("read", node.address)
                    yield frames
                    if end_at_head:
                        if any(each.caught_up for each in progress):
                            return
                        retries = Retries(nodes)
        except BrokerError as failure:
            nodes.report(node, Event("SubscribeBatches", node.address, error=failure))
            if served and not end_at_head:
                retries = Retries(nodes)
            await retries.wait(failure)
