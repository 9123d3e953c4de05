"""Runs the eventsourcing package's own tests against BrokerRecorder. Arguments: the addresses of the nodes."""

import sys
import unittest

from aggregate_recorder import BrokerRecorder
from eventsourcing.tests import persistence
from raftbroker import BlockingClient


class BrokerRecorderTest(persistence.AggregateRecorderTestCase):
    def create_recorder(self) -> BrokerRecorder:
        return BrokerRecorder(self.enterContext(BlockingClient(sys.argv[1:] or ["127.0.0.1:9091"])), "aggregates")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], buffer=True)
