"""A pytest plugin that provides a real node. pytest discovers it automatically."""

import os
import subprocess
import time
from collections.abc import Iterator

import pytest

_READY = "RaftBroker is ready at "
_START_SECONDS = 120
# Stops the program when stdin closes, so that it also exits if pytest is killed.
_UNTIL_END_OF_INPUT = 'exec 3<&0; (read -r _ <&3; kill $$) >/dev/null 2>&1 & exec "$@"'


@pytest.fixture(scope="session")
def raftbroker_address(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The host:port of an empty node, which all tests share.

    Runs `broker-server --dev` from $RAFTBROKER_HOME/bin, or else from $PATH.
    """
    home = os.environ.get("RAFTBROKER_HOME")
    program = os.path.join(home, "bin", "broker-server") if home else "broker-server"
    command = ["sh", "-c", _UNTIL_END_OF_INPUT, "sh", program, "--dev", "--port=0", "--http-port=0"]
    # These variables are meant for the program under test, and the node would reject them as
    # settings.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("BROKER_")}
    log = tmp_path_factory.mktemp("raftbroker") / "broker.log"
    with (
        log.open("wb") as output,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=output, env=environment) as node,
    ):
        deadline = time.monotonic() + _START_SECONDS
        while "\n" not in (rest := log.read_text().partition(_READY)[2]):
            if node.poll() is not None or time.monotonic() > deadline:
                reason = f"cannot start {program}; RAFTBROKER_HOME must be an unpacked release:\n{log.read_text()}"
                pytest.fail(reason, pytrace=False)
            time.sleep(0.05)  # the log is a file, so that a full pipe cannot block the node
        yield rest.partition("\n")[0]
