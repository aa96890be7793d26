"""Runs the functional tests that oslo.messaging ships, with the options in the arguments turned on by default."""

import sys
import unittest

from oslo_config import cfg
from oslo_messaging._drivers import impl_rabbit

cfg.set_defaults(impl_rabbit.rabbit_opts, **dict.fromkeys(sys.argv[1:], True))
if "rabbit_stream_fanout" in sys.argv:
    cfg.set_defaults(impl_rabbit.rabbit_opts, rabbit_qos_prefetch_count=50)
modules = [f"oslo_messaging.tests.functional.{name}" for name in ("test_functional", "notify.test_logger")]
unittest.main(None, argv=["oslo", "--verbose", *modules])
