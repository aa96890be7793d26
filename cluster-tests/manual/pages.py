"""Which pages and blocks run, and the steps that their prose asks the reader to take between blocks."""

import os
import re
import time
from collections.abc import Callable

from blocks import Block
from cluster import Cluster
from report import Failure, retry, run

FOLDERS = ["tutorials", "how-to"]
TUTORIAL = "tutorials/first-cluster.md"
# The programs that print "hello" have no page of their own.
HELLO = "examples"
FAILOVER = "how-to/survive-a-failover.md"
DEVICES = "how-to/connect-devices.md"
ONCE = "how-to/process-each-message-once.md"

SKIPPED_PAGES = {
    "how-to/install-with-ansible.md": "needs Ansible, the package and systemd",
    "how-to/move-to-our-chart.md": "needs Kubernetes",
    "how-to/run-on-kubernetes.md": "needs Kubernetes",
    "how-to/run-in-containers.md": "needs Docker",
    "how-to/set-up-single-sign-on.md": "needs an OpenID provider and a browser",
}

# Patterns that are searched for in each shell block.
SKIPPED_BLOCKS = {
    r"^cargo xtask ": "needs a build; an equivalent cluster is started instead",
    r"pip install ": "needs a package registry",
    r"(^|\| )(apt|install|systemctl) ": "needs the installed package and systemd",
    r"^rabbitmqctl export_definitions ": "needs RabbitMQ",
    r"^age-keygen ": "needs age; cluster-tests/links runs these commands",
    r"^quorate backup salvage ": "needs a damaged store; cluster-tests/links runs this command",
    r"^quorate (ctl migrate|restore) ": "needs a second cluster; cluster-tests/links runs these commands",
}


def why_skipped(block: Block) -> str | None:
    """Returns why a shell block cannot run here, if it cannot."""
    return next((why for pattern, why in SKIPPED_BLOCKS.items() if re.search(pattern, block.text, re.MULTILINE)), None)


Step = Callable[[Cluster], object]


def shell(script: str) -> Step:
    return lambda _: run(["sh", "-ec", script])


def lose_node3(cluster: Cluster) -> None:
    def node4_has_left() -> None:
        if "node4" in run(["quorate", "ctl", "cluster", "status"]):
            raise Failure("node4 has not left the cluster")

    retry(node4_has_left)
    cluster.kill(3)


def lose_two_nodes(cluster: Cluster) -> None:
    def plan_has_the_metadata() -> None:
        if "the metadata, restarts" not in run(["quorate", "ctl", "cluster", "recover"]):
            raise Failure("node1 has not noticed the loss")

    run(["quorate", "ctl", "queues", "declare", "orders"])
    cluster.kill(2, 3)
    retry(plan_has_the_metadata)


def lose_majority(cluster: Cluster) -> None:
    cluster.found()
    cluster.kill(1, 2, 3)


PUT = "curl -su guest:guest -X PUT http://localhost:15672/api"
ADD_ADMIN = "quorate ctl users add admin s3cret --tags administrator"
ADD_GREETINGS = PUT + """/queues/%2F/greetings -d '{"durable": true}'"""
# What `quorate restore` notes in a promoted cluster.
NOTE_PROMOTION = (
    PUT + r"""/global-parameters/quorate-promoted-round"""
    r""" -d "{\"value\": \"$(quorate ctl backup rounds rounds | tail -1 | cut -f2)\"}" """
)
ADD_ORDERS = PUT + """/exchanges/%2F/orders -d '{"type": "topic"}'"""
ADD_LATER = (
    PUT + """/exchanges/%2F/later -d '{"type": "x-delayed-message", "arguments": {"x-delayed-type": "direct"}}'"""
)

# The pages that run. Each step runs once, before the first block that contains its text.
PAGES: dict[str, dict[str, Step]] = {
    TUTORIAL: {"queues peek": shell("quorate ctl queues declare shipping; quorate ctl queues declare shipping.dead")},
    FAILOVER: {},
    ONCE: {},
    DEVICES: {},
    "how-to/work-on-a-stuck-queue.md": {
        "queues list": shell("quorate ctl queues declare jobs; quorate ctl queues declare jobs.dead")
    },
    "how-to/administer.md": {"QUORATE_CTL_USER=admin": shell(ADD_ADMIN)},
    "how-to/back-up-and-restore.md": {"create today.backup": shell(ADD_GREETINGS)},
    "how-to/change-the-cluster.md": {
        "queues move greetings": shell(ADD_GREETINGS),
        "forget node3": lose_node3,
    },
    "how-to/delay-and-retry.md": {"search later": shell(ADD_LATER)},
    "how-to/deploy.md": {},
    "how-to/go-to-production.md": {},
    "how-to/keep-a-standby.md": {
        "users add follower": shell(ADD_GREETINGS),
        "$BEFORE": lambda _: os.environ.update(BEFORE=time.strftime("%FT%TZ", time.gmtime(time.time() + 1))),
        "old-site.backup": shell(f"quorate ctl backup create old-site.backup; {NOTE_PROMOTION}"),
    },
    "how-to/link-clusters.md": {},
    "how-to/migrate-from-rabbitmq.md": {
        "config convert": shell("echo 'listeners.tcp.default = 5672' > rabbitmq.conf"),
        "definitions import": shell("quorate ctl definitions export definitions.json"),
    },
    "how-to/monitor.md": {},
    "how-to/recover.md": {
        "cluster status": lose_two_nodes,
        "recover-lost-majority": lose_majority,
        "forget node2": lambda cluster: cluster.start(1),
    },
    "how-to/run-openstack.md": {},
    "how-to/secure-a-cluster.md": {},
    "how-to/troubleshoot.md": {},
    "how-to/use-the-management-page.md": {"/trace": shell(f"quorate ctl users add ann s3cret; {ADD_ORDERS}")},
}
