"""Whatever the first version answered over HTTP is answered still.

`first_version.txt` has what `survey.shown` found on three nodes of commit f244fda: a path, then its fields.
"""

import contextlib
from pathlib import Path

from support import survey
from support.cluster import until

LINES = Path(__file__).with_name("first_version.txt").read_text().splitlines()
ANSWERED = {path: set(fields) for path, *fields in map(str.split, LINES)}


def test_no_route_field_or_metric_is_missing(cluster):
    def missing():
        lacks = {path: fields - survey.shown(cluster.address(), path) for path, fields in ANSWERED.items()}
        return {path: fields for path, fields in lacks.items() if fields}

    survey.declare(cluster.address())
    channel = cluster.channel("v")
    survey.use(channel)
    # Statistics come some seconds late.
    with contextlib.suppress(TimeoutError):
        until(lambda: not missing())
    assert len(ANSWERED) > 50 and missing() == {}
