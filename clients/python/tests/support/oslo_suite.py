"""Runs the functional tests that oslo.messaging ships, with the options in the arguments turned on by default."""

import sys
import unittest

from oslo_config import cfg
from oslo_messaging._drivers import impl_rabbit
from oslo_messaging.tests.functional import test_functional

cfg.set_defaults(impl_rabbit.rabbit_opts, **dict.fromkeys(sys.argv[1:], True))
# The queue manager keeps a counter in a file of that name, and several runs share the machine.
cfg.set_defaults(impl_rabbit.rabbit_opts, processname=f"suite{len(sys.argv)}")
if sys.argv[1:] == ["metrics"]:
    unittest.main(test_functional, "MetricsTestCase", argv=["oslo", "--verbose"])
unittest.skip("runs alone: its server has a fixed port and one second to start")(test_functional.MetricsTestCase)
if "rabbit_stream_fanout" in sys.argv:
    # A stream needs a prefetch count, and one test gathers 100 messages before it acknowledges any.
    cfg.set_defaults(impl_rabbit.rabbit_opts, rabbit_qos_prefetch_count=250)
modules = [f"oslo_messaging.tests.functional.{name}" for name in ("test_functional", "notify.test_logger")]
unittest.main(None, argv=["oslo", "--verbose", *modules])
