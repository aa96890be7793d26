"""Podman in namespaces of its own. It has no route out, and its state ends with the process."""

import json
import os
import subprocess
import sys
from pathlib import Path

from harness import TIMEOUT_S, until

# The namespace's own, and so empty at the start.
FOLDER = Path("/run/containers-test")
SOCKET = FOLDER / "podman.sock"
# Is set in the namespaces.
MARK = "QUORATE_TEST_NAMESPACES"

SETTINGS = """
[containers]
cgroups = "disabled"
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "crun"
[network]
network_backend = "netavark"
network_config_dir = "/run/containers-test/networks"
"""
# Overlays do not work on all file systems.
STORAGE = '[storage]\ndriver = "vfs"\nrunroot = "/run/containers/storage"\ngraphroot = "/var/lib/containers/storage"\n'
# Images come only from files.
POLICY = {"default": [{"type": "reject"}], "transports": {"docker-archive": {"": [{"type": "insecureAcceptAnything"}]}}}


def run(*command: str | Path) -> str:
    """Returns what a command writes, which must succeed."""
    done = subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=TIMEOUT_S,
    )
    assert done.returncode == 0, f"{' '.join(map(str, command))} exited with {done.returncode}: {done.stdout}"
    return done.stdout


def enter_namespaces() -> None:
    """Starts this program again in new namespaces, without the user's settings for Docker and Testcontainers."""
    if MARK in os.environ:
        return
    environment = {
        MARK: "1",
        "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
        "HOME": str(FOLDER),
        "CONTAINERS_CONF": str(FOLDER / "containers.conf"),
        "CONTAINERS_STORAGE_CONF": str(FOLDER / "storage.conf"),
        "DOCKER_HOST": f"unix://{SOCKET}",
        # The reaper is an image that would be pulled.
        "TESTCONTAINERS_RYUK_DISABLED": "true",
        "TESTCONTAINERS_CONNECTION_MODE": "docker_host",
        "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
    }
    unshare = ["unshare", "--net", "--mount", "--ipc", "--cgroup", "--pid", "--mount-proc", "--kill-child"]
    # The shell is process 1, and reaps what podman leaves behind.
    os.execvpe("unshare", [*unshare, "sh", "-c", '"$@"; exit', "sh", sys.executable, *sys.orig_argv[1:]], environment)


def start(podman: Path, images: list[Path]) -> None:
    """Loads the images, and serves Docker's API at `SOCKET`."""
    for folder in ["/run", "/var/lib", "/dev/shm"]:
        run("mount", "-t", "tmpfs", "tmpfs", folder)
    # The containers stay in this process's control groups. crun needs version 2 here, also on a host that has both.
    run("mount", "-t", "tmpfs", "tmpfs", "/sys/fs/cgroup")
    run("mount", "-t", "cgroup2", "-o", "ro", "cgroup2", "/sys/fs/cgroup")
    run("ip", "link", "set", "lo", "up")
    for name, text in [
        ("containers.conf", SETTINGS),
        ("storage.conf", STORAGE),
        (".config/containers/policy.json", json.dumps(POLICY)),
        # Podman's own bridge, so that no lookup is addressed to the host's name server.
        ("resolv.conf", "nameserver 10.88.0.1\n"),
    ]:
        (FOLDER / name).parent.mkdir(parents=True, exist_ok=True)
        (FOLDER / name).write_text(text)
    resolver = Path("/etc/resolv.conf").resolve()
    if resolver.is_relative_to("/run"):
        # The file of systemd-resolved is hidden now.
        resolver.parent.mkdir(parents=True, exist_ok=True)
        resolver.touch()
    run("mount", "--bind", FOLDER / "resolv.conf", resolver)
    os.environ["PATH"] = f"{podman.parent}:{os.environ['PATH']}"
    for image in images:
        # This reads the file as Docker does. `podman load` takes it for an OCI image, which has no health check.
        run("podman", "pull", f"docker-archive:{image}")
    # It logs that systemd is missing for each container. Its clients get the errors that matter.
    subprocess.Popen(["podman", "system", "service", "--time", "0", f"unix://{SOCKET}"], stderr=subprocess.DEVNULL)
    until(SOCKET.exists, "podman listens")
