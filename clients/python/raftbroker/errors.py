"""Client errors."""

import copy
import re
from collections.abc import Mapping

import grpc
from google.rpc.error_details_pb2 import ErrorInfo, RetryInfo
from google.rpc.status_pb2 import Status

# CANCELLED counts as an outage, because calls to a killed node end with that status.
_OUTAGES = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED}

WRITE_FAILED = "Internal error from Core"
"""The message that replaces a call's real status if the call ends during a write."""

# Matches the errors after which a new stream can succeed: the connection broke while a message was being written, or a
# proxy ended the stream, because its upstream node failed or the stream exceeded its request size limit.
_BROKEN = re.compile(f"^{WRITE_FAILED}|RST_STREAM|http2 header with status: 413")

_TOKEN_PAUSE = 0.25

_CODES = {code.value[0]: code for code in grpc.StatusCode}


class BrokerError(Exception):
    """A failed call: a node rejected it, or no node responded in time."""

    node: str
    """The address of the node that was called last."""
    code: grpc.StatusCode
    """The gRPC status code."""
    reason: str
    """One of the reasons in docs/reference/errors.md, for example SUBJECT_INVALID; empty if no node returned a
    reason."""
    message: str
    """A human-readable description that may change between versions."""
    metadata: Mapping[str, str]
    """Additional error details. For IDEMPOTENCY_KEY_REUSED, "id" is the ID of the message that was published with the
    key. For UNEXPECTED_LAST_ID, see `last_id`."""
    retry_after: float
    """The retry delay requested by the node, in seconds, or 0 if there is none."""

    def __init__(self, node: str, code: grpc.StatusCode, message: str, details: bytes = b"") -> None:
        self.node = node
        self.code = code
        self.message = message
        self.reason = ""
        self.metadata = {}
        self.retry_after = 0.0
        self._is_in_doubt = self._is_token_failure = False
        self._read(Status.FromString(details))
        kind = f"{code.name} {self.reason}".strip()
        super().__init__(f"{node}: {kind}: {message}")

    def __reduce__(self) -> tuple[object, ...]:
        """Makes the error picklable. By default, pickle would pass only the text to the constructor."""
        return type(self), (self.node, self.code, self.message), {**vars(self), "args": self.args}

    @classmethod
    def of(cls, error: grpc.aio.AioRpcError, node: str) -> BrokerError:
        details = error.trailing_metadata().get("grpc-status-details-bin", b"")
        assert isinstance(details, bytes)  # as for every key that ends in -bin
        message = error.details() or "no description"
        broken = error.code() in (grpc.StatusCode.INTERNAL, grpc.StatusCode.UNKNOWN) and _BROKEN.search(message)
        return cls(node, grpc.StatusCode.UNAVAILABLE if broken else error.code(), message, details)

    @classmethod
    def refusal(cls, status: Status, node: str) -> BrokerError:
        """Converts the error for a single rejected message on a stream."""
        return cls(node, _CODES[status.code], status.message, status.SerializeToString())

    @classmethod
    def _of_token_provider(cls, cause: Exception, node: str) -> BrokerError:
        failure = cls(node, grpc.StatusCode.UNAVAILABLE, f"the token provider failed: {cause}")
        failure.retry_after, failure._is_token_failure = _TOKEN_PAUSE, True
        return failure

    @classmethod
    def _of_outdated_node(cls, method: str, node: str, release: str = "1.4") -> BrokerError:
        return cls(node, grpc.StatusCode.UNIMPLEMENTED, f"{method} needs RaftBroker {release}; upgrade the nodes")

    def _in_doubt(self) -> BrokerError:
        """Returns this error for a message that an earlier attempt may have stored."""
        if self.may_have_happened:
            return self
        failure = copy.copy(self)
        failure._is_in_doubt, failure.args = True, (f"{self}; an earlier attempt may have stored the message",)
        return failure

    def _read(self, status: Status) -> None:
        for detail in status.details:
            info, retry = ErrorInfo(), RetryInfo()
            if detail.Unpack(info):
                self.reason = info.reason
                self.metadata = dict(info.metadata)
            elif detail.Unpack(retry):
                self.retry_after = retry.retry_delay.ToTimedelta().total_seconds()

    @property
    def last_id(self) -> int | None:
        """The ID of the subject's last message after UNEXPECTED_LAST_ID; otherwise None."""
        return int(self.metadata["lastId"]) if "lastId" in self.metadata else None

    @property
    def may_have_happened(self) -> bool:
        """Whether any attempt may have published the message despite the error."""
        return self._is_in_doubt or self.is_outage or self.code in (grpc.StatusCode.INTERNAL, grpc.StatusCode.UNKNOWN)

    @property
    def is_outage(self) -> bool:
        """Whether the node is unreachable, unavailable or unresponsive, in which case another node may succeed."""
        return self.code in _OUTAGES and not self._is_token_failure

    @property
    def is_transient(self) -> bool:
        """Whether the error is temporary, so that a retry may succeed."""
        return self.code in _OUTAGES or (self.code is grpc.StatusCode.RESOURCE_EXHAUSTED and self.retry_after > 0)
