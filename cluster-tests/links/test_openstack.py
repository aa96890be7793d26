"""What docs/how-to/run-openstack.md says about queue types and kolla-ansible."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from brokers import BINARY
from harness import HOST
from sites import ALL_RIGHTS

PAGE = Path(__file__).parents[2] / "docs/how-to/run-openstack.md"


def types(site):
    return {queue["name"]: queue["type"] for queue in site.get("queues")}


def set_type(site, *words):
    return site.broker.ctl("queues", "set-type", *words, "--vhost", site.name)


def rabbitmqctl(*words, **environment):
    return subprocess.check_output([BINARY, "rabbitmqctl", *words], env=environment, text=True)


def test_a_queue_changes_its_type_under_a_consumer(near):
    near.queue("q")
    near.send("q", [0])
    with near.channel() as channel:
        deliveries = channel.consume("q", inactivity_timeout=60)
        assert next(deliveries)[2] == b"0"
        set_type(near, "quorum", "q").check_returncode()
        assert types(near) == {"q": "quorum"}
        near.queue("q")
        near.queue("q", queue_type="quorum")
        near.send("q", [1])
        assert next(deliveries)[2] == b"1"
    assert near.numbers("q", 2) == [0, 1]


@pytest.mark.parametrize(
    ("kind", "definition", "risk"),
    [
        ("quorum", {"max-length": 1}, "lower max-length"),
        ("classic", {"overflow": "reject-publish"}, "change overflow"),
        ("classic", {"dead-letter-exchange": "x"}, "remove dead-letter-exchange"),
    ],
)
def test_a_type_whose_policy_would_drop_messages_is_refused(near, kind, definition, risk):
    near.queue("q", max_length=3)
    near.send("q", range(3))
    policy = {"pattern": "", "apply-to": f"{kind}_queues", "definition": definition}
    near.broker.api("PUT", f"policies/{near.name}/of-one-type", policy)
    assert f"would {risk}" in set_type(near, "quorum", "q").stderr
    assert near.depth("q") == 3


def test_a_pattern_changes_what_it_can_and_names_the_rest(near):
    for queue in "nova.b", "nova/c", "other":
        near.queue(queue)
    near.queue("nova.fanout", queue_type="stream")
    near.broker.api("PUT", f"queues/{near.name}/nova.a", {"durable": False})
    result = set_type(near, "quorum", "--pattern", "^nova")
    assert result.returncode == 1
    assert "changed to quorum: 2; not changed: 1" in result.stderr
    assert "'nova.a'" in result.stderr
    assert [name for name, kind in types(near).items() if kind == "quorum"] == ["nova.b", "nova/c"]
    assert set_type(near, "classic", "--pattern", ".").stdout == "queues changed to classic: 2\n"
    for queue, kind, status in ("other", "stream", 400), ("nova.fanout", "quorum", 400), ("gone", "quorum", 404):
        assert near.broker.request("PUT", f"queues/{near.name}/{queue}/type", {"type": kind})[0] == status


def test_the_version_that_kolla_compares_can_be_set():
    assert rabbitmqctl("--version", QUORATE_PRODUCT_VERSION="4.2.5") == "4.2.5\n"


@pytest.mark.slow
def test_the_override_of_kollas_reset_leaves_only_the_definitions(new_cluster, tmp_path):
    file = tmp_path / "definitions.json"
    permissions = [{"user": "guest", "vhost": "/", **ALL_RIGHTS}]
    file.write_text(json.dumps({"vhosts": [{"name": "/"}], "permissions": permissions}))
    commands = re.findall(r"^    - rabbitmqctl (.*)", PAGE.read_text(), re.MULTILINE)
    with new_cluster(3) as cluster:
        cluster.api("PUT", "queues/%2F/q", {"durable": False})
        cluster.api("PUT", "exchanges/%2F/nova", {"durable": False})
        for command in commands:
            words = command.replace("/etc/rabbitmq/definitions.json", str(file)).split()
            rabbitmqctl("-n", f"{HOST}:{cluster.http}", *words, QUORATE_NODE_DATA_DIR=str(cluster.folder / "n1"))
        assert cluster.api("GET", "permissions") == permissions
        for path in "queues/%2F/q", "exchanges/%2F/nova":
            assert cluster.request("PUT", path, {"durable": True})[0] == 201
