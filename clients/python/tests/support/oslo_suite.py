"""Runs a part of the functional tests that oslo.messaging ships: `oslo_suite.py PART OPTION...`.

The options are turned on by default.
"""

import os
import sys
import unittest
from unittest import mock

from oslo_config import cfg
from oslo_messaging._drivers import impl_rabbit
from oslo_messaging.tests.functional import test_functional, utils

# The tests allow a second or less for a notification, a cast or a process to start, which a busy machine exceeds.
EVENT_TIMEOUT_S = 15
BATCH_TIMEOUT_S = 10
SLEEP_FACTOR = 10


class Events(utils.queue.Queue):
    def get(self, block=True, timeout=None):
        return super().get(block, timeout and max(timeout, EVENT_TIMEOUT_S))


class Batches(utils.BatchNotificationFixture):
    def setUp(self):
        self.batch_timeout = BATCH_TIMEOUT_S
        super().setUp()


utils.queue = mock.Mock(Queue=Events, Empty=utils.queue.Empty)
utils.BatchNotificationFixture = Batches
longer = mock.Mock(sleep=lambda seconds: utils.time.sleep(seconds * SLEEP_FACTOR))
for case in (test_functional.CastTestCase, test_functional.MetricsTestCase):
    mock.patch.object(test_functional, "time", longer)(case)

part, *options = sys.argv[1:]
cfg.set_defaults(impl_rabbit.rabbit_opts, **dict.fromkeys(options, True))
# The queue manager keeps a counter in a file of that name, and several runs share the machine.
cfg.set_defaults(impl_rabbit.rabbit_opts, processname=f"{part}{len(options)}")
if part == "test_functional":
    unittest.skip("runs alone: its server has a fixed port")(test_functional.MetricsTestCase)
if "rabbit_stream_fanout" in options:
    # A stream needs a prefetch count, and one test gathers 100 messages before it acknowledges any.
    cfg.set_defaults(impl_rabbit.rabbit_opts, rabbit_qos_prefetch_count=250)
if part == "test_rabbitmq":
    os.environ["TRANSPORT_DRIVER"] = "rabbit"
    # These tests ask for a pool of 1 and an interval of 0, which their own driver refuses before it connects.
    cfg.set_defaults(impl_rabbit.rabbit_opts, conn_pool_min_size=1)
    next(option for option in impl_rabbit.rabbit_opts if option.name == "rabbit_retry_interval").type.min = 0
unittest.main(None, argv=["oslo", "--verbose", f"oslo_messaging.tests.functional.{part}"])
