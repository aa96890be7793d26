"""Tests the Ansible role, and its settings for kolla-ansible and openstack-helm, on three hosts with systemd.

`cargo xtask test --full --only installers` installs the Debian packages that it needs, and starts it as root.
This file prepares the hosts' Debian, and runs `scenario.py` in namespaces of its own.
"""

import argparse
import os
import platform
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path

from hosts import run

HERE = Path(__file__).resolve().parent
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "quorate/installers"
HOST_PACKAGES = "adduser,openssh-server,python3,python3-apt,sudo,systemd"
# Every process in the namespaces ends with the first one.
UNSHARE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


def install() -> Path:
    """Installs Ansible and the clients, and returns the folder with the hosts' Debian."""
    if not (CACHE / f"venv/bin/pip{sysconfig.get_python_version()}").exists():
        run(sys.executable, "-m", "venv", "--clear", CACHE / "venv")
    run(CACHE / "venv/bin/pip", "install", "--requirement", HERE / "requirements.txt")
    suite = platform.freedesktop_os_release()["VERSION_CODENAME"]
    debian, partial = CACHE / f"{suite},{HOST_PACKAGES}".replace(",", "+"), CACHE / "partial"
    if not debian.exists():
        run("rm", "-rf", "--one-file-system", partial)
        run("unshare", "--mount", "mmdebstrap", "--variant=apt", f"--include={HOST_PACKAGES}", suite, partial)
        partial.rename(debian)
    return debian


def with_higher_version(package: Path, folder: Path) -> Path:
    run("dpkg-deb", "--raw-extract", package, folder / "next")
    run("sed", "-i", "/^Version:/s/$/+next/", folder / "next/DEBIAN/control")
    run("dpkg-deb", "-Znone", "--build", folder / "next")
    return folder / "next.deb"


def own_cgroup() -> Path:
    mount = run("findmnt", "--types=cgroup2", "--noheadings", "--output=TARGET", "--first-only").strip()
    return Path(mount + Path("/proc/self/cgroup").read_text().partition("0::")[2].strip())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, help="the .deb to install")
    parser.add_argument("new", type=Path, nargs="?", help="the .deb to upgrade to; default: the same, renumbered")
    args = parser.parse_args()
    debian = install()
    with tempfile.TemporaryDirectory(prefix="quorate-installers-") as folder:
        new = args.new or with_higher_version(args.old, Path(folder))
        environment = {"PATH": f"{CACHE}/venv/bin:/usr/sbin:/usr/bin", "HOME": folder, "LANG": "C.UTF-8"}
        # The hosts' systemd manages only what is below this cgroup.
        cgroup = own_cgroup() / Path(folder).name
        command = [*UNSHARE, "python3", "-B", HERE / "scenario.py", debian, cgroup, args.old.resolve(), new.resolve()]
        cgroup.mkdir()
        try:
            return subprocess.run(list(map(str, command)), cwd=folder, env=environment, check=False).returncode
        finally:
            for child, _, _ in os.walk(cgroup, topdown=False):
                os.rmdir(child)


sys.exit(main())
