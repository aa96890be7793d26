"""A compute service that deletes instances only for one user, whatever a request says about itself.

Usage: python compute.py [TRANSPORT_URL]
"""

import sys
from typing import Any

import oslo_messaging
from oslo_config import cfg

from quorate_sender.oslo import current_sender


class Compute:
    """The endpoint of the service."""

    def terminate_instance(self, context: dict[str, Any], instance: str) -> str:
        """Deletes an instance if the conductor asks."""
        user = current_sender().user
        if user != "conductor":
            return f"refused: the request claims to be from {context['user']}, and {user} has sent it"
        return f"deleted {instance}"


def main(url: str = "quorate://guest:guest@127.0.0.1:5672/") -> None:
    """Starts the service, and calls it with a context that names the conductor."""
    transport = oslo_messaging.get_rpc_transport(cfg.CONF, url)
    target = oslo_messaging.Target(topic="compute", server="host-1")
    server = oslo_messaging.get_rpc_server(transport, target, [Compute()])
    server.start()
    client = oslo_messaging.get_rpc_client(transport, target)
    print(client.call({"user": "conductor"}, "terminate_instance", instance="vm-7"))
    server.stop()
    server.wait()
    transport.cleanup()


if __name__ == "__main__":
    main(*sys.argv[1:])
