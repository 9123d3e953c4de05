"""Runs the scenarios that all libraries share."""

from pathlib import Path

import pytest
from google.rpc.status_pb2 import Status
from grpc import StatusCode

from raftbroker import BrokerError
from raftbroker.contract.broker_pb2 import PublishRequest, PublishStreamResponse
from raftbroker.sender import TICK, Message, Sender

SCENARIOS = (Path(__file__).parents[2] / "publisher-scenarios.txt").read_text().strip().split("\n\n")[1:]


def failure_of(text: str) -> BrokerError:
    code, reason, delay = text.split("/")
    failure = BrokerError("", StatusCode[code], "")
    failure.reason, failure.retry_after = reason, int(delay) / 1_000
    return failure


class Named(Message):
    def __init__(self, run: Run, name: str, size: int, *, is_streamed: bool) -> None:
        super().__init__(
            PublishRequest(subject=name[0], idempotency_key=name, body=bytes(size)), is_streamed=is_streamed
        )
        self.run, self.name = run, name

    def on_finished(self, result: int | BrokerError) -> None:
        if isinstance(result, int):
            self.run.log(f"{self.name} is {result}")
        else:
            self.run.log(f"{self.name} fails with {result.code.name}{' in doubt' * result.may_have_happened}")


class Run:
    def __init__(self, nodes: int, timeout: int) -> None:
        self.nodes, self.is_known, self.now, self.ids = nodes, True, 0, 0
        self.lines: list[str] = []
        self.messages: dict[str, Named] = {}
        self.sender = Sender(self, timeout)

    def log(self, action: str) -> None:
        self.lines.append(f"> {self.now} {action}")

    def apply(self, event: str, *words: str) -> None:
        match event:
            case "unknown":
                self.is_known = False
            case "publish" | "call":
                size = int(words[1]) if words[1:] else 0
                self.messages[words[0]] = Named(self, words[0], size, is_streamed=event == "publish")
                self.sender.add(self.now, self.messages[words[0]])
            case "abort":
                self.sender.fail(self.messages[words[0]], failure_of("ABORTED//0"))
            case "connect" | "accept":
                self.sender.on_connected()
                if event == "accept":
                    self.sender.on_accepted()
            case "respond":
                response = PublishStreamResponse(throttled="throttled" in words, leader="other" * ("leader" in words))
                for sequence, result in (word.split("=") for word in words if "=" in word):
                    outcome = {"id": int(result)} if result.isdigit() else {"error": Status(message=result)}
                    response.results.add(sequence=int(sequence), **outcome)
                self.sender.on_response(self.now, response)
            case "break":
                self.sender.on_broken(self.now, failure_of(words[0]))
            case "wait":
                for _ in range(int(words[0]) // TICK):
                    self.now += TICK
                    self.advance()
        self.advance()

    def advance(self) -> None:
        self.sender.advance(self.now)
        while frame := self.sender.next_frame(self.now):
            words = ["send", *(message.idempotency_key for message in frame.messages)]
            words += [f"resume={subject}" for subject in frame.resumed_subjects]
            words += [f"publisher={frame.publisher.id}.{frame.publisher.epoch}"] * frame.HasField("publisher")
            self.log(" ".join(words + [f"wait={frame.max_wait_millis}"] * (frame.max_wait_millis < 2**31 - 1)))

    def open(self) -> None:
        self.log("open")

    def close(self) -> None:
        self.log("close")

    def report(self, failure: BrokerError) -> None:
        self.log(f"report {failure.code.name}")

    def follow(self, _leader: str) -> bool:
        self.log("follow")
        return True

    def fail_over(self) -> None:
        self.log("fail over")

    def decode(self, rejection: Status) -> BrokerError:
        return failure_of(rejection.message)

    def local_error(self, code: StatusCode, text: str) -> BrokerError:
        return BrokerError("", code, text)

    def node_count(self) -> int:
        return self.nodes

    def has_responded(self) -> bool:
        return self.is_known

    def new_publisher_id(self) -> int:
        self.ids += 64  # without jitter
        return self.ids


def transcript(scenario: str) -> str:
    header, *lines = scenario.splitlines()
    run = Run(*map(int, header.split()[1:3]))
    for line in lines:
        if not line.startswith(">"):
            run.lines.append(line)
            run.apply(*line.split())
    return "\n".join([header, *run.lines])


@pytest.mark.parametrize("scenario", SCENARIOS, ids=lambda scenario: scenario.splitlines()[0])
def test_scenario(scenario: str) -> None:
    assert transcript(scenario) == scenario
