"""Certificates that an authority has signed."""

import ssl
import sys

import pytest
from lone_node import LoneNode
from mesh import await_true

import starling
from starling.transport.connection_string import AUTHORITY_PIN, host_and_port, pin_of

GIVEN = ["--tls-cert=cert.pem", "--tls-key=key.pem"]


@pytest.fixture
def node(tmp_path, monkeypatch):
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    monkeypatch.delenv("SSL_CERT_DIR", raising=False)
    with LoneNode(tmp_path) as made:
        made.certify()
        yield made


def test_clients_find_the_authorities_of_another_distribution(node):
    as_on_suse = 'mount -t tmpfs none /etc/ssl && cp ca.pem /etc/ssl/ca-bundle.pem && exec "$@"'
    private_mounts = ["-rm", "sh", "-c", as_on_suse, "sh"]
    if node.run(*private_mounts, "true", program="unshare").returncode:
        pytest.skip("this user cannot create a mount namespace")
    node.start(*GIVEN)
    url = node.token()["url"].partition("?")[0]
    connect = f"import starling; starling.connect_sync(url={url!r}).close()"
    for client in ([node.program, "status", "--url", url], [sys.executable, "-c", connect]):
        node.must(*private_mounts, *client, program="unshare")
        chosen = node.run(*private_mounts, "env", "SSL_CERT_FILE=none", *client, program="unshare")
        assert "no node could be verified" in chosen.stderr


def served(node):
    return ssl.get_server_certificate(host_and_port(node.api))


def renew(node, **options):
    node.certify(**options)
    await_true(lambda: served(node) == (node.folder / "cert.pem").read_text())


def findings(node):
    return [each["name"] for each in node.ask("doctor")["items"] if each["check"] == "certificate"]


def check_untrusted(node, url):
    assert "E240" in node.run("status", "--url", url).stderr
    with pytest.raises(starling.ServerUntrusted):
        starling.connect_sync(url=url)


def test_running_clients_follow_a_new_key_without_trusting_its_authority(node):
    node.start(*GIVEN)
    url = node.token()["url"]
    node.spawn("run", "--url", url, "--skill=echo", "--", "cat")
    with starling.connect_sync(url=url, timeout=60) as mesh, mesh.lease("held") as held:
        assert mesh.offer("echo", 1, within=60) == 1
        renew(node)
        offered = mesh.offer("echo", 2, wait=False)
        with mesh.lease("on-a-new-connection"):
            assert mesh.result(offered.id, timeout=60) == 2
        assert held.is_held
    assert pin_of(ssl.PEM_cert_to_DER_cert(served(node))) in node.token()["url"]


def test_an_old_string_accepts_a_new_key_only_from_a_trusted_authority(node, monkeypatch):
    node.start(*GIVEN)
    url = node.token()["url"]
    renew(node)
    check_untrusted(node, url)
    monkeypatch.setenv("SSL_CERT_FILE", str(node.folder / "ca.pem"))
    node.must("status", "--url", url)
    starling.connect_sync(url=url).close()
    check_untrusted(node, url.replace("," + AUTHORITY_PIN, ""))
    renew(node, host="DNS:other.test")
    await_true(lambda: findings(node) == ["certificate_mismatch"])
    check_untrusted(node, url)


def test_doctor_reports_an_expired_certificate_and_a_failed_renewal(node):
    node.certify(days=-1)
    node.start(*GIVEN)
    assert findings(node) == ["certificate_expired"]
    before = served(node)
    node.write("key.pem", (node.folder / "ca.key").read_text())
    await_true(lambda: "certificate_unusable" in findings(node))
    assert served(node) == before
    renew(node)
    assert findings(node) == ["ok"]
