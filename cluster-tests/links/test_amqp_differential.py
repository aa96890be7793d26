"""AMQP 0-9-1 answers as on RabbitMQ 4, except as differential/accepted_declarations.toml lists.

DIFFERENTIAL_SEEDS, such as "7,8", chooses other sequences.
"""

import contextlib
import re
import time
import tomllib
from pathlib import Path

import pika
import pytest

from differential import declarations, deliveries
from harness import HOST, until
from test_differential import SEEDS, brokers, name  # noqa: F401  fixtures

pytestmark = pytest.mark.slow
ACCEPTED = tomllib.loads((Path(__file__).parent / "differential/accepted_declarations.toml").read_text())


class Connections(contextlib.ExitStack):
    """Connections to a new virtual host of each broker. One that an error has closed is opened again."""

    def __init__(self, both, vhost):
        super().__init__()
        self.parameters = [pika.ConnectionParameters(HOST, broker.amqp, vhost) for broker in both]
        self.open = [None, None]
        for broker in both:
            broker.api("PUT", f"vhosts/{vhost}", {})
            broker.api("PUT", f"permissions/{vhost}/guest", dict.fromkeys(("configure", "write", "read"), ".*"))

    def __iter__(self):
        for at, parameters in enumerate(self.parameters):
            if not (self.open[at] and self.open[at].is_open):
                self.open[at] = self.enter_context(pika.BlockingConnection(parameters))
            yield self.open[at]


def is_accepted(theirs, ours):
    if theirs[:3] == ours[:3]:
        return True
    return theirs != "ok" and any(re.search(one["rabbitmq"], theirs) for one in ACCEPTED.get("difference", []))


@pytest.mark.parametrize("seed", SEEDS)
def test_whatever_rabbitmq_declares_is_declared(brokers, name, seed):  # noqa: F811
    found = []
    with Connections(brokers, name) as connections:
        for number, pair in enumerate(declarations.pairs(seed)):
            for at, declaration in enumerate(pair):
                theirs, ours = (declaration.answer(connection, f"d{number}") for connection in connections)
                if not is_accepted(theirs, ours):
                    found.append(f"{' THEN '.join(map(str, pair[: at + 1]))}\n  RabbitMQ: {theirs}\n  Quorate: {ours}")
                if (theirs, ours) != ("ok", "ok"):
                    break
            for connection in connections:
                pair[0].undo(connection, f"d{number}")
    assert not found, "\n".join(found)


@pytest.mark.parametrize("is_classic", [True, False])
@pytest.mark.parametrize("seed", SEEDS)
def test_a_client_receives_the_same(brokers, name, seed, is_classic):  # noqa: F811
    with Connections(brokers, name) as connections:
        brokers[1].api("PUT", f"policies/{name}/same", {"pattern": "", "definition": {"rabbitmq-classic": True}})
        theirs, ours = (deliveries.Client(connection, "q", is_classic) for connection in connections)
        for number, step in enumerate(deliveries.steps(seed, 200)):
            theirs.take(step)
            ours.take(step)
            # Neither broker answers a settlement, so both may still be in the state before it.
            time.sleep(0.05)
            until(
                lambda: theirs.state() == ours.state(),
                lambda at=number, last=step: f"step {at}, {last}: {theirs.state()} on RabbitMQ, {ours.state()} here",
                10,
            )
