"""Encrypted and compressed backups, with the stock tools as the other side."""

import contextlib
import http.server
import os
import stat
import subprocess
import threading
from pathlib import Path

import pytest

from brokers import BINARY, Cluster, quorate
from harness import HOST, TIMEOUT_S, until
from sites import PASSWORD, Site
from test_backup import GOLDEN, check, error, output

AGE, ZSTD = os.environ["AGE_BINARY"], os.environ["ZSTD_BINARY"]
PACKED = Path(__file__).with_name("packed")
IDENTITY, RECIPIENT = PACKED / "identity.txt", PACKED / "recipient.txt"
# Written once, and never again: `GOLDEN` as the stock tools and as `backup create` have packed it.
STOCK, OWN = PACKED / "stock.backup.zst.age", PACKED / "own.backup.zst.age"
BODY, HEADER = 918273645546372819, "marker-in-a-header"
MARKERS = [str(BODY), HEADER, PASSWORD]
MESSAGES, MESSAGE_BYTES = 40, 10_000


def piped(data, *command):
    return output(subprocess.run(command, input=data, env={}, capture_output=True, timeout=TIMEOUT_S, check=False))


def markers(data):
    return [marker for marker in MARKERS if marker.encode() in data]


def create(site, *words):
    return piped(b"", BINARY, "ctl", *site.broker.login(), "backup", "create", *words)


def restore_queue(site, file, *words):
    return ["backup", "restore-queue", file, "q", "--into", "copy", "--vhost", site.name, *site.broker.login(), *words]


def files_of(process, folder):
    """Returns the content of the files in a folder, and of all that a process writes to, even without a name."""
    content = b""
    for path in [*folder.rglob("*"), *Path(f"/proc/{process.pid}/fd").iterdir()]:
        with contextlib.suppress(FileNotFoundError):
            # A process that is still starting has its libraries open for reading, which are larger than the backup.
            if path.is_file() and path.lstat().st_mode & stat.S_IWUSR:
                content += path.read_bytes()
    return content


@contextlib.contextmanager
def stalling_node(archive):
    """Serves a backup, and withholds its last byte until the block ends."""
    released = threading.Event()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % len(archive) + archive[:-1])
            released.wait()
            self.wfile.write(archive[-1:])

    with http.server.HTTPServer((HOST, 0), Handler) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        try:
            yield ["--node", f"{HOST}:{server.server_port}", "--user", "guest", "--password", "guest"]
        finally:
            released.set()


@pytest.fixture
def marked(near):
    near.queue("q")
    near.send("q", [BODY] * MESSAGES, size=MESSAGE_BYTES, headers={"token": HEADER})
    near.define("shovel", src_uri=near.uri(), src_queue="a", dest_uri=near.local, dest_queue="b")
    return near


@pytest.mark.parametrize("suffix", [".zst", ".age", ".zst.age"])
def test_the_stock_tools_open_a_backup_and_only_they_show_its_secrets(marked, tmp_path, suffix):
    second = tmp_path / "second.key"
    second.write_bytes(piped(b"", f"{AGE}-keygen"))
    flags, keys = ["--compress"] if ".zst" in suffix else [], []
    if ".age" in suffix:
        flags += ["--recipients-file", RECIPIENT, "--recipient", piped(b"", f"{AGE}-keygen", "-y", second)]
        keys = ["--identity", IDENTITY]
    create(marked, tmp_path, *flags)
    [file] = tmp_path.glob(f"quorate-*.backup{suffix}")
    for packed in file.read_bytes(), create(marked, "-", *flags):
        listing = piped(packed, BINARY, "backup", "verify", "--list", "-", *keys)
        assert f"{marked.name}\tq\tclassic\t{MESSAGES}\n" in listing.decode()
        content = packed
        if ".age" in suffix:
            assert markers(packed) == []
            content = piped(content, AGE, "-d", "-i", second)
        if ".zst" in suffix:
            content = piped(content, ZSTD, "-d")
            assert len(packed) < len(content) / 3
        assert markers(content) == MARKERS
        assert piped(content, BINARY, "backup", "verify", "--list", "-") == listing
    output(quorate(*restore_queue(marked, file, *keys)))
    messages = marked.take("copy", 1)
    assert [(one.number, one.properties.headers["token"]) for one in messages] == [(BODY, HEADER)] * MESSAGES


def test_no_temporary_file_has_a_secret(marked, tmp_path):
    def start(*words):
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        return subprocess.Popen([BINARY, *words], env={"TMPDIR": tmp_path, "HOME": tmp_path}, cwd=tmp_path, **pipes)

    def check_files(process):
        until(lambda: len(files_of(process, tmp_path)) > len(archive) * 0.7)
        assert markers(files_of(process, tmp_path)) == []

    archive = create(marked, "-")
    assert markers(archive) == MARKERS
    with start(*restore_queue(marked, "-")) as process:
        process.stdin.write(archive)
        check_files(process)
        assert (process.communicate()[1], process.returncode) == (b"", 0)
    assert (marked.depth("copy"), list(tmp_path.iterdir())) == (MESSAGES, [])
    with stalling_node(archive) as login:
        process = start("ctl", *login, "backup", "create", "file", "--recipients-file", RECIPIENT)
        check_files(process)
    assert b"Wrote" in process.communicate()[1]
    assert list(tmp_path.iterdir()) == [tmp_path / "file"]
    assert piped(b"", AGE, "-d", "-i", IDENTITY, tmp_path / "file") == archive


def test_the_golden_backups_are_restored(tmp_path):
    assert output(quorate("backup", "verify", STOCK, "--identity", IDENTITY)).endswith("complete and undamaged.\n")
    cluster = Cluster(tmp_path, 1)
    piped(OWN.read_bytes(), BINARY, "restore", "-", "--config", tmp_path / "n1.toml", "--identity", IDENTITY)
    try:
        cluster.start()
        site = Site(cluster)
        site.name = cluster.api("GET", "queues")[0]["vhost"]
        check(site)
    finally:
        cluster.kill()


def test_a_file_that_is_refused_changes_nothing(marked, tmp_path):
    file, other, keys = tmp_path / "file", tmp_path / "other.key", ["--identity", IDENTITY]
    other.write_bytes(piped(b"", f"{AGE}-keygen"))
    encrypted, compressed = create(marked, "-", "--recipients-file", RECIPIENT), create(marked, "-", "--compress")
    for content, flags, text in [
        (encrypted[:-1], keys, "truncated"),
        (encrypted[:-1] + bytes([encrypted[-1] ^ 1]), keys, "altered"),
        (encrypted + b"\n", keys, "altered"),
        (encrypted, [], "is encrypted"),
        (encrypted, ["--identity", other], "no key in --identity"),
        (encrypted, ["--identity", RECIPIENT], "line 1: this is a public key"),
        (GOLDEN.read_bytes(), keys, "leave out --identity"),
        (compressed[:-1], [], "cannot decompress"),
        (compressed * 2, [], "damaged"),
    ]:
        file.write_bytes(content)
        assert text in error(quorate("backup", "verify", file, *flags))
        assert text in error(quorate(*restore_queue(marked, file, *flags)))
        assert text in error(quorate("restore", file, "--data-dir", tmp_path / "data", *flags))
        assert not list(tmp_path.glob("data/*"))
    assert marked.broker.request("GET", f"queues/{marked.name}/copy")[0] == 404


@pytest.mark.slow
def test_a_file_expands_only_as_far_as_our_own_do(near, tmp_path):
    near.queue("q")
    near.send("q", [1, 2], size=16 * 1024 * 1024)
    own = create(near, "-", "--compress", "--rate", "0")
    piped(own, BINARY, "backup", "verify", "-")
    (tmp_path / "file").write_bytes(piped(piped(own, ZSTD, "-d"), ZSTD))
    assert "expands to more than 256 times" in error(quorate("backup", "verify", tmp_path / "file"))


def test_a_mistaken_recipient_writes_nothing_and_is_not_printed(near, tmp_path):
    secret = IDENTITY.read_text().split()[-1]
    for flag, value, text in [
        ("--recipient", "", "not a public key"),
        ("--recipient", secret, "is a secret key"),
        ("--recipients-file", secret, "in place of a path"),
        ("--recipients-file", IDENTITY, "line 2: this is a secret key"),
        ("--recipients-file", os.devnull, "has no key"),
    ]:
        message = error(near.broker.ctl("backup", "create", tmp_path, flag, value))
        assert (text in message, secret in message, list(tmp_path.iterdir())) == (True, False, []), message


def test_a_key_file_from_powershell_is_read(tmp_path):
    (tmp_path / "key").write_text(IDENTITY.read_text(), encoding="utf-16", newline="\r\n")
    output(quorate("backup", "verify", STOCK, "--identity", tmp_path / "key"))
