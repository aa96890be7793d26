"""Invalid packets and exceeded limits get their reason code, and affect no other client."""

import pytest

from packets import CONNACK, PUBLISH, V5, V311, Reason, connect, encode, sized, varint, will

# Each in hexadecimal. They are invalid in both versions.
INVALID = {
    "the packet type 0": ("0000", Reason.MALFORMED),
    "a length of five bytes": ("30 8080808001", Reason.MALFORMED),
    "QoS 3": ("3606 000174 0001 00", Reason.MALFORMED),
    "a topic that is not UTF-8": ("3004 0001ff 00", Reason.MALFORMED),
    "a topic beyond the packet": ("3003 000974", Reason.MALFORMED),
    "PUBREL without its flag": ("6002 0001", Reason.MALFORMED),
    "the packet id 0": ("3206 000174 0000 00", Reason.PROTOCOL_ERROR),
    "SUBSCRIBE without a filter": ("8203 0001 00", Reason.PROTOCOL_ERROR),
    "a server's packet": ("d000", Reason.PROTOCOL_ERROR),
    "AUTH": ("f000", Reason.PROTOCOL_ERROR),
    "a second CONNECT": (connect(V5, "a", ()).hex(), Reason.PROTOCOL_ERROR),
    "a late session expiry": ("e007 00 05 1100000001", Reason.PROTOCOL_ERROR),
    "an empty topic": ("3003 0000 00", Reason.PROTOCOL_ERROR),
    "an unknown alias": ("3006 0000 03 230001", Reason.PROTOCOL_ERROR),
    "a wildcard in a topic": ("3004 000123 00", Reason.BAD_TOPIC),
    "a topic of 256 bytes": (encode(PUBLISH, sized("t" * 256), b"\0").hex(), Reason.BAD_TOPIC),
    "the largest length": ("30 ffffff7f", Reason.TOO_LARGE),
}
INVALID_IN_5 = {
    "the alias 0": ("3007 000174 03 230000", Reason.BAD_ALIAS),
    "the alias 17": ("3007 000174 03 230011", Reason.BAD_ALIAS),
    "a subscription identifier in PUBLISH": ("3006 000174 02 0b01", Reason.PROTOCOL_ERROR),
    "a wildcard in a response topic": ("3008 000174 04 08000123", Reason.PROTOCOL_ERROR),
    "No Local in a shared subscription": (f"8210 0001 00 {sized('$share/g/t').hex()} 04", Reason.PROTOCOL_ERROR),
}


def test_an_invalid_packet_ends_only_its_connection(both):
    bystander = both.connect().subscribe("#")
    for name, (packet, reason) in (INVALID | INVALID_IN_5 if both.version == V5 else INVALID).items():
        client = both.connect()
        client.socket.sendall(bytes.fromhex(packet) + encode(PUBLISH, sized("after"), b"\0"))
        try:
            client.closed(reason)
        except (AssertionError, TimeoutError) as error:
            pytest.fail(f"{name}: {error}")
    assert bystander.drain("end") == []


def test_a_connection_must_begin_with_a_known_connect(site):
    site.version = V311
    unknown_name = connect(V311, "a", site.credentials).replace(b"MQTT", b"MQXX")
    for packet, codes in (b"\xc0\0", []), (b"AMQP\0\0\x09\x01", []), (unknown_name, []), (connect(6, "a", ()), [1]):
        client = site.open()
        client.socket.sendall(packet)
        client.closed()
        assert [answer.reason for answer in client.unread[CONNACK]] == codes, packet
    assert site.refusal("", clean=False) == Reason.BAD_CLIENT_ID


def test_an_invalid_connect_gets_its_reason(site):
    assert site.refusal(AuthenticationMethod="SCRAM-SHA-256") == Reason.BAD_AUTHENTICATION_METHOD
    assert site.refusal(will=will("a/#")) == Reason.BAD_TOPIC
    client = site.open()
    client.socket.sendall(b"\x10" + varint(256 << 10) + sized("MQTT") + b"\5")
    assert client.expect(CONNACK).reason == Reason.TOO_LARGE


def test_packets_behind_a_connect_count_only_if_it_is_accepted(site):
    watcher = site.connect().subscribe("#")
    for topic, login in ("refused", (site.credentials[0], "wrong")), ("accepted", site.credentials):
        client = site.open()
        client.socket.sendall(connect(V5, "", login) + encode(PUBLISH, sized(topic), b"\0"))
        client.expect(CONNACK)
    assert watcher.receive().topic == "accepted"


def test_names_and_wills_work_up_to_their_limits(both):
    topic, shared = "t" * 255, "$share/g/" + "s" * 242
    client = both.persistent("c" * 233).subscribe(topic, shared)
    both.connect(will=will(topic, bytes(65535), retain=True)).drop()
    assert len(client.receive().payload) == 65535
    invalid = [topic + "t", shared + "s", "", "a/#/b", "a+", "$share/g", "$share//t", "$share/+/t"]
    code = Reason.BAD_FILTER if both.version == V5 else Reason.UNSPECIFIED
    assert client.try_subscribe(*invalid, "valid") == [code] * len(invalid) + [1]
    assert both.resume("c" * 233, 2).drain("s" * 242) == []
    assert both.refusal("c" * 234) == both.refusal("a\nb") == Reason.BAD_CLIENT_ID


@pytest.mark.slow
def test_the_subscriptions_of_a_client_are_limited(tuned):
    client = tuned.persistent("a").subscribe(*(f"$share/g/{number}" for number in range(100)))
    assert client.try_subscribe("$share/g/more") == [Reason.QUOTA_EXCEEDED]
    for group in range(33):
        client.subscribe(*(f"{group}/{number}" for number in range(300)))
    assert tuned.resume("a").try_subscribe("more", "0/0") == [Reason.QUOTA_EXCEEDED, 1]
