"""The setting `auth.one_word_names`."""

from sites import ALL_RIGHTS


def test_a_dotted_name_is_one_word_on_any_exchange(new_cluster):
    with new_cluster(1, "auth.one_word_names = true") as cluster:
        cluster.api("PUT", "users/pump.7", {"password": "pw", "tags": "management"})
        cluster.api("PUT", "permissions/%2F/pump.7", ALL_RIGHTS)
        cluster.api("PUT", "exchanges/%2F/x", {"type": "topic"})
        cluster.api("PUT", "topic-permissions/%2F/pump.7", {"exchange": "x", "write": "", "read": "^{username}$"})
        for key, status in ("pump/7", 201), ("pump.7", 401):
            binding = {"routing_key": key}
            assert cluster.request("POST", "bindings/%2F/e/x/e/amq.fanout", binding, "pump.7:pw")[0] == status
