"""How links and backups appear to monitoring."""

import contextlib
import http.client
from urllib.parse import quote

from harness import HOST, until
from sites import Site

LAST_BACKUP = "quorate_backup_last_timestamp_seconds"


def metric(cluster, series):
    with contextlib.closing(http.client.HTTPConnection(HOST, cluster.http)) as connection:
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    return next((float(line.split()[-1]) for line in lines if line.startswith(f"{series} ")), None)


def test_a_failed_link_and_the_last_backup_have_metrics(new_cluster, tmp_path):
    with new_cluster(1) as cluster:
        site = Site(cluster)
        site.define("shovel", src_uri=site.local, src_queue="missing", src_predeclared=True, dest_uri=site.local)
        until(lambda: metric(cluster, 'quorate_links_failed{kind="shovel"}') == 1)
        site.order("stop")
        until(lambda: metric(cluster, 'quorate_links_failed{kind="shovel"}') == 0)

        assert metric(cluster, LAST_BACKUP) is None
        cluster.ctl("backup", "create", tmp_path / "file").check_returncode()
        taken = metric(cluster, LAST_BACKUP)
        assert 0 < taken <= (tmp_path / "file").stat().st_mtime + 1
        cluster.kill()
        cluster.start()
        until(lambda: metric(cluster, LAST_BACKUP) == taken)
        assert "backup" not in str(cluster.api("GET", "definitions"))


def test_a_local_end_is_a_direct_connection_that_can_be_closed(near):
    def connections():
        return {one["name"]: one for one in near.broker.api("GET", f"vhosts/{near.name}/connections")}

    near.define("shovel", src_uri=near.local, src_queue="in", dest_uri=near.local, dest_queue="out")
    near.link()
    name, end = until(connections).popitem()
    assert (end["type"], end["peer_host"], end["peer_port"], end["port"]) == ("direct", None, None, None)
    assert HOST not in name
    near.broker.api("DELETE", f"connections/{quote(name)}")
    until(lambda: name not in connections())
