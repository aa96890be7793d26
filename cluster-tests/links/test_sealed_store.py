"""Link passwords and signing keys in the data directories of a cluster with `storage.key_file`."""

from brokers import quorate
from sites import PASSWORD, Site
from test_backup import GOLDEN

OLD, NEW = "o" * 32, "n" * 32
# The second is the start of a private signing key.
SECRETS = [PASSWORD, '"seed":[']


def files(cluster):
    return {path: path.read_bytes() for path in cluster.folder.glob("n?/**/*") if path.is_file()}


def secrets(cluster):
    contents = files(cluster).values()
    return [secret for secret in SECRETS if any(secret.encode() in content for content in contents)]


def linked(cluster):
    site = Site(cluster)
    site.queue("a")
    site.queue("b")
    site.define("shovel", src_uri=site.uri(), src_queue="a", dest_uri=site.local, dest_queue="b")
    return site


def test_a_new_cluster_stores_no_secret_and_rotates_its_key_node_by_node(new_cluster, tmp_path):
    keys = tmp_path / "keys"
    keys.write_text(OLD)
    with new_cluster(3, f'storage.key_file = "{keys}"') as cluster:
        site = linked(cluster)
        keys.write_text(f"{NEW}\n{OLD}\n")
        for name in cluster.ports:
            cluster.kill(name)
            cluster.start()
        cluster.kill()
        assert secrets(cluster) == []

        before = files(cluster)
        for text, error in (OLD, "sealed with another key"), ("none", "set storage.key_file"), ("", "it has no key"):
            keys.write_text(text)
            result = quorate("server", "--config", cluster.folder / "n1.toml")
            assert result.returncode == 1
            assert error in result.stdout + result.stderr
        assert files(cluster) == before

        keys.write_text(NEW)
        cluster.start()
        site.send("a", [1])
        assert [message.number for message in site.take("b", 1)] == [1]


def test_a_key_removes_the_secrets_that_a_store_has(new_cluster, tmp_path):
    keys = tmp_path / "keys"
    keys.write_text("none")
    with new_cluster(1, f'storage.key_file = "{keys}"') as cluster:
        linked(cluster)
        cluster.kill()
        assert secrets(cluster) == SECRETS
        keys.write_text(NEW)
        cluster.start()
        cluster.kill()
        assert secrets(cluster) == []


def test_a_restore_seals_its_store(new_cluster, tmp_path):
    keys = tmp_path / "keys"
    keys.write_text(NEW)
    with new_cluster(1, f'storage.key_file = "{keys}"', GOLDEN) as cluster:
        cluster.kill()
        assert secrets(cluster) == []
