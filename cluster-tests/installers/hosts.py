"""Test hosts: each boots Debian with systemd and sshd in its own namespaces, on a bridge with 10.0.0.0/24."""

import os
import subprocess
from pathlib import Path

from harness import until

TIMEOUT_S = 600
UNSHARE = ["unshare", "--mount", "--pid", "--ipc", "--uts", "--fork", "--kill-child"]


def attempt(*command: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )


def run(*command: str | Path) -> str:
    """Returns the standard output of a command that succeeds."""
    done = attempt(*command)
    assert done.returncode == 0, f"{command} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout


class Host:
    def __init__(self, number: int, debian: Path, cgroup: Path) -> None:
        self.name, self.address = f"node{number}", f"10.0.0.{number}"
        self.ssh = ["ssh", "-F", "ssh_config", self.address]
        settings = Path(self.name, "changes/etc/ssh/sshd_config.d/test.conf")
        settings.parent.mkdir(parents=True)
        settings.write_text("UsePAM no\nAuthorizedKeysFile /etc/ssh/test.pub\n")
        settings.parent.with_name("test.pub").write_text(Path("key.pub").read_text())
        run("ip", "netns", "add", self.name)
        run("ip", "link", "add", self.name, "type", "veth", "peer", "eth0", "netns", self.name)
        run("ip", "link", "set", self.name, "master", "bridge0", "up")
        run("ip", "-n", self.name, "address", "add", f"{self.address}/24", "dev", "eth0")
        run("ip", "-n", self.name, "link", "set", "eth0", "up")
        boot = ["sh", str(Path(__file__).with_name("boot.sh")), str(debian), str(cgroup / self.name)]
        enter = ["nsenter", f"--net=/run/netns/{self.name}"]
        subprocess.Popen([*enter, *UNSHARE, *boot], cwd=self.name, stdin=subprocess.DEVNULL, start_new_session=True)
        until(lambda: attempt(*self.ssh, "true").returncode == 0, f"sshd on {self.name}")

    def run(self, script: str) -> str:
        return run(*self.ssh, script).strip()

    def last_restart(self) -> tuple[int, int]:
        """Returns when the service last began to stop and when it last came up, on a clock that all hosts share."""
        show = "systemctl show quorate --value --property Active{}TimestampMonotonic"
        return int(self.run(show.format("Exit"))), int(self.run(show.format("Enter")))


def boot(debian: Path, cgroup: Path) -> list[Host]:
    """Boots three hosts in the current folder. They end with this process."""
    assert os.getpid() == 1, "this must run in its own namespaces: use python3 -B cluster-tests/installers"
    # For the names of the network namespaces, and for oslo.messaging's counter of queues.
    for private in "/run", "/dev/shm":
        run("mount", "-t", "tmpfs", "tmpfs", private)
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "bridge0", "up", "type", "bridge")
    run("ip", "address", "add", "10.0.0.254/24", "dev", "bridge0")
    run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", "key")
    Path("known_hosts").write_text("* " + (debian / "etc/ssh/ssh_host_ed25519_key.pub").read_text())
    here = Path.cwd()
    Path("ssh_config").write_text(
        f"IdentityFile {here}/key\nUserKnownHostsFile {here}/known_hosts\nBatchMode yes\n"
        "ControlMaster auto\nControlPath /run/ssh-%h\nControlPersist yes\n"
    )
    return [Host(number, debian, cgroup) for number in (1, 2, 3)]
