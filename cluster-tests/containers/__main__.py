"""Runs both images under podman, with Testcontainers and Compose. `cargo xtask image --try` starts it, as root."""

import argparse
import platform
import re
import subprocess
import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pika
from testcontainers.community.rabbitmq import RabbitMqContainer
from testcontainers.core.container import DockerContainer
from testcontainers.core.wait_strategies import LogMessageWaitStrategy

import engine
from engine import run
from harness import TIMEOUT_S, until

GUIDE = Path(__file__).parents[2] / "docs/how-to/run-in-containers.md"
BODIES = [str(number).encode() for number in range(100)]
# What Testcontainers' modules for Java, Go, .NET and Node.js wait for.
STARTED = "Server startup complete"

# Compose files that were written for RabbitMQ look like this.
RABBITMQ_COMPOSE = """
services:
  rabbitmq:
    image: IMAGE
    ports: ["5672:5672"]
    volumes: ["data:/var/lib/rabbitmq"]
    healthcheck: { test: ["CMD-SHELL", "rabbitmq-diagnostics -q ping && rabbitmq-diagnostics -q check_running"] }
volumes: { data: {} }
"""


def login(port: int, user: str = "guest", password: str = "guest") -> pika.ConnectionParameters:
    return pika.ConnectionParameters("127.0.0.1", port, credentials=pika.PlainCredentials(user, password))


def publish(parameters: pika.ConnectionParameters) -> None:
    with pika.BlockingConnection(parameters) as connection:
        channel = connection.channel()
        channel.queue_declare("orders", durable=True)
        channel.confirm_delivery()
        for body in BODIES:
            channel.basic_publish("", "orders", body, pika.BasicProperties(delivery_mode=2), mandatory=True)


def consume(parameters: pika.ConnectionParameters) -> None:
    with pika.BlockingConnection(parameters) as connection:
        deliveries = connection.channel().consume("orders", auto_ack=True, inactivity_timeout=TIMEOUT_S)
        for expected, (_, _, body) in zip(BODIES, deliveries, strict=False):
            assert body == expected, f"got {body!r} instead of {expected!r}"


def assert_refused(parameters: pika.ConnectionParameters) -> None:
    try:
        pika.BlockingConnection(parameters).close()
    except pika.exceptions.ProbableAuthenticationError as error:
        assert "403" in str(error), error
    else:
        raise AssertionError("the login was accepted")


def is_healthy(container: str) -> bool:
    """Runs the container's health check. Podman leaves that to systemd, which the namespaces lack."""
    return subprocess.run(["podman", "healthcheck", "run", container], capture_output=True).returncode == 0


class Tests:
    def __init__(self, version: str, compose: Path) -> None:
        self.ordinary = f"quorate:{version}"
        self.compat = f"quorate:{version}-compat"
        self.compose = compose

    @contextmanager
    def project(self, name: str, text: str) -> Iterator[list[str]]:
        """Starts a Compose file, and yields its containers when they are healthy. Its volumes are kept."""
        file = engine.FOLDER / f"{name}.yaml"
        file.write_text(text)
        compose: list[str | Path] = [self.compose, "--project-name", name, "--file", file]
        try:
            run(*compose, "up", "--detach", "--pull", "never")
            containers = run(*compose, "ps", "--quiet").split()
            until(lambda: all(map(is_healthy, containers)), "the containers are healthy")
            yield containers
        except Exception:
            print(run(*compose, "logs", "--tail", "20"))
            raise
        finally:
            run(*compose, "down")

    def test_the_rabbitmq_module_of_testcontainers_publishes_and_consumes(self) -> None:
        with RabbitMqContainer(self.compat) as broker:
            publish(broker.get_connection_params())
            consume(broker.get_connection_params())

    def test_the_ordinary_image_refuses_guest_even_if_rabbitmqs_variable_names_that_user(self) -> None:
        container = DockerContainer(self.ordinary).with_exposed_ports(5672).with_env("RABBITMQ_DEFAULT_USER", "guest")
        with container.waiting_for(LogMessageWaitStrategy(STARTED)):
            assert_refused(login(container.get_exposed_port(5672)))

    def test_the_variant_accepts_guest_as_soon_as_it_has_logged_its_start(self) -> None:
        container = DockerContainer(self.compat).with_exposed_ports(5672)
        with container.waiting_for(LogMessageWaitStrategy(STARTED)):
            publish(login(container.get_exposed_port(5672)))

    def test_the_variant_has_no_guest_if_another_user_is_named(self) -> None:
        with RabbitMqContainer(self.compat, username="app", password="s3cret", vhost="shop") as broker:
            publish(broker.get_connection_params())
            assert_refused(login(broker.get_exposed_port(5672)))
            run("podman", "exec", broker.get_wrapped_container().id, "sh", "-c", "rabbitmq-diagnostics -q ping")

    def test_the_ordinary_image_refuses_guest_and_has_no_shell(self) -> None:
        with DockerContainer(self.ordinary).with_exposed_ports(5672) as container:
            name = container.get_wrapped_container().id
            until(lambda: is_healthy(name), "the node is healthy")
            assert_refused(login(container.get_exposed_port(5672)))
            programs = Path(run("podman", "mount", name).strip()).glob("**/bin/*")
            assert {program.resolve().name for program in programs} == {"quorate"}

    def test_a_compose_file_for_rabbitmq_gets_healthy_and_keeps_its_messages(self) -> None:
        for action in [publish, consume]:
            with self.project("rabbitmq", RABBITMQ_COMPOSE.replace("IMAGE", self.compat)):
                action(login(5672))

    def test_the_three_nodes_of_the_guide_log_their_start_and_survive_a_kill(self) -> None:
        (text,) = re.findall(r"```yaml\n(.*?)```", GUIDE.read_text(), re.DOTALL)
        (engine.FOLDER / ".env").write_text("CLUSTER_SECRET=the-secret-of-this-cluster\n")
        with self.project("guide", text) as nodes:
            assert len(nodes) == 3, nodes
            until(lambda: all(STARTED in run("podman", "logs", n) for n in nodes), "all nodes log their start")
            publish(login(5672, "admin", "s3cret"))
            run("podman", "kill", "guide-node1-1")
            consume(login(5673, "admin", "s3cret"))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--podman", type=Path, required=True)
    parser.add_argument("--compose", type=Path, required=True, help="the program docker-compose")
    parser.add_argument("--images", type=Path, required=True, help="the folder with both images")
    parser.add_argument("--version", required=True, help="the tag of the ordinary image")
    args = parser.parse_args()
    engine.enter_namespaces()
    images = [args.images / f"quorate-{args.version}{suffix}-{platform.machine()}.tar" for suffix in ["", "-compat"]]
    engine.start(args.podman, images)
    tests, has_failed = Tests(args.version, args.compose), False
    for name in (name for name in vars(Tests) if name.startswith("test_")):
        title = name.removeprefix("test_").replace("_", " ")
        try:
            getattr(tests, name)()
            print(f"ok - {title}", flush=True)
        except Exception:
            print(f"not ok - {title}\n{traceback.format_exc()}", flush=True)
            has_failed = True
    return int(has_failed)


sys.exit(main())
