"""Namespaces in which commands can use the manual's addresses and paths without touching the machine."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from report import Failure, run

# Every process in the namespaces ends with the first one.
UNSHARE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
ADDRESSES = [f"10.0.0.{number}" for number in range(1, 5)]
# If this variable is not empty, a job prints the output of its shell blocks.
SHOW = "MANUAL_SHOW"
# The directories that belong to one node.
NODE_MOUNTS = "mount -t tmpfs tmpfs /var/lib && mount -t tmpfs tmpfs /etc/quorate"


def obstacle() -> str | None:
    """Returns why this machine cannot create the sandbox, if it cannot."""
    for tool in "unshare", "ip", "ss", "curl":
        if shutil.which(tool) is None:
            return f"{tool} is not installed"
    try:
        run([*UNSHARE, "true"])
    except Failure as failure:
        return f"creating namespaces needs root: {failure}"
    return None


def start(folder: Path, broker: Path, job: str, show: bool = False) -> bool:
    """Runs a job of `jobs.py` in a new sandbox, and returns whether it passed."""
    for name in "bin", "layers", "work":
        (folder / name).mkdir(exist_ok=True)
    (folder / "bin/quorate").symlink_to(broker)
    # Without this, curl exits with 0 after an HTTP error.
    (folder / ".curlrc").write_text("fail\nshow-error\n")
    environment = {
        "PATH": f"{folder}/bin:/usr/local/bin:{os.environ['PATH']}",
        "HOME": str(folder),
        "LANG": "C.UTF-8",
        SHOW: "1" if show else "",
    }
    command = [*UNSHARE, sys.executable, "-B", str(Path(__file__).with_name("jobs.py")), job]
    return subprocess.run(command, cwd=folder / "work", env=environment, check=False).returncode == 0


def furnish() -> None:
    """Inside the sandbox, adds the manual's addresses and makes its system directories private."""
    if os.getpid() != 1:
        sys.exit("this must run in its own namespaces: use python3 -B cluster-tests/manual")
    run(["ip", "link", "set", "lo", "up"])
    for address in ADDRESSES:
        run(["ip", "address", "add", f"{address}/32", "dev", "lo"])
    layers = Path.home() / "layers"
    run(["mount", "-t", "tmpfs", "tmpfs", layers])
    for target in Path("/etc"), Path("/usr/local/bin"):
        upper, work = layers / target.name, layers / f"{target.name}.work"
        upper.mkdir()
        work.mkdir()
        run(["mount", "-t", "overlay", "overlay", "-o", f"lowerdir={target},upperdir={upper},workdir={work}", target])
    Path("/etc/quorate").mkdir(exist_ok=True)
    run(["sh", "-c", NODE_MOUNTS])
