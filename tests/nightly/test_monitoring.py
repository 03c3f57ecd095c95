"""`starling doctor`, the alert rules and the dashboard's queries, on meshes of real nodes."""

import json
import re
from typing import Any

from clean_root import PACKAGING, ROOT, output_of
from hosts import Host, Network, Process, wait_for
from network import require

NODE = ["starling", "node", "--secret-file", "secret", "--peers", "a,b,c", "--api", "0.0.0.0:7900"]


def prepare(network: Network) -> list[Host]:
    hosts = network.add("a", "b", "c")
    secret = hosts[0].run("starling", "cluster", "secret").stdout
    for host in hosts:
        host.write("secret", secret, mode=0o600)
    return hosts


def start(host: Host, *prefix: str) -> Process:
    return host.start(*prefix, *NODE, "--dir", "node")


def troubles(host: Host) -> list[str] | None:
    done = host.run("starling", "doctor", "--json", check=False)
    items = json.loads(done.stdout or "{}").get("items")
    return items and [each["name"] for each in items if each["severity"] != "ok"]


def exit_codes(host: Host) -> list[int]:
    commands = ["starling", "doctor"], ["starling", "doctor", "--strict"]
    return [host.run(*each, check=False).returncode for each in commands]


def test_doctor_names_a_detour_and_else_the_direction_that_a_firewall_blocks(
    network: Network,
) -> None:
    require("nft")
    a, b, c = prepare(network)
    nodes = [start(host) for host in (a, b, c)]
    wait_for("a healthy mesh", lambda: troubles(a) == [])
    assert exit_codes(a) == [0, 0]
    rule = f"ip saddr {a.address} tcp dport 7847 reject with tcp reset"
    chain = f"chain input {{ type filter hook input priority 0; {rule}; }}"
    c.run("nft", "-f", "-", given=f"table ip firewall {{\n{chain}\n}}\n")
    for host in a, b, c:
        wait_for("the detour", lambda host=host: "link_broken" in (troubles(host) or []))
    wait_for("its forwarder", lambda: set(troubles(a) or []) == {"link_broken", "single_path"})
    assert exit_codes(a) == [0, 1]
    nodes[1].kill()
    wait_for("the finding at a", lambda: "outbound_blocked" in (troubles(a) or []))
    wait_for("the finding at c", lambda: "inbound_blocked" in (troubles(c) or []))
    print(a.run("starling", "doctor", check=False).stdout)
    assert exit_codes(a) == [1, 1]
    c.run("nft", "flush", "ruleset")
    wait_for("the warnings", lambda: troubles(a) == ["member_offline", "voters_missing"])
    assert exit_codes(a) == [0, 1]


def test_doctor_finds_a_wrong_clock_and_a_small_disk_of_other_nodes(network: Network) -> None:
    require("faketime")
    a, b, c = prepare(network)
    c.run("mount", "--mkdir", "-t", "tmpfs", "-o", "size=200m,mode=700", "disk", "node")
    start(a)
    start(b, "env", "FAKETIME_DONT_FAKE_MONOTONIC=1", "faketime", "-m", "-f", "+20")
    start(c)
    wait_for("the findings", lambda: troubles(a) == ["clock_skew", "disk_low"])
    text = a.run("starling", "doctor").stdout
    assert re.search(r"the clock of b is (19|20) s ahead", text), text
    assert "c has 19" in text, text


def test_promtool_accepts_the_alert_rules() -> None:
    require("promtool")
    assert "SUCCESS" in output_of("promtool", "check", "rules", PACKAGING / "prometheus/alerts.yml")


def query(host: Host, expression: str) -> Any:
    request = ["-sG", "--data-urlencode", f"query={expression}", "127.0.0.1:9090/api/v1/query"]
    text = host.run("curl", *request, check=False).stdout
    response = json.loads(text) if text.startswith("{") else {}  # not while Prometheus starts
    assert response.get("status") != "error", response
    return response.get("data", {}).get("result", [])


def alerts(host: Host, labels: str = "") -> set[str]:
    return {each["metric"]["alertname"] for each in query(host, f"ALERTS{{{labels}}}")}


def test_prometheus_scrapes_a_mesh_and_alerts_when_the_quorum_is_lost(network: Network) -> None:
    require("prometheus", "curl", "jq")
    a, b, c = hosts = prepare(network)
    nodes = [start(host) for host in hosts]
    wait_for("a healthy mesh", lambda: troubles(a) == [])
    a.start("starling", "run", "--on", "sample", "--group", "sample", "--", "true")
    # The configuration of the manual.
    page = (ROOT / "docs/operations/monitoring.md").read_text()
    (config,) = re.findall(r"```yaml\n(.*?)```", page, re.S)
    (create,) = re.findall(r"^ *(starling token create .*)", page, re.M)
    config = config.replace("/usr/share/starling", str(PACKAGING))
    a.write("prometheus.yml", "global: {scrape_interval: 1s, evaluation_interval: 1s}\n" + config)
    certificates = "".join((host.home / "node/api.crt").read_text() for host in hosts)
    a.write("/etc/prometheus/starling.crt", certificates)
    a.run("bash", "-eo", "pipefail", "-c", create + "; mv starling.token /etc/prometheus")
    options = ["--web.listen-address=127.0.0.1:9090", "--storage.tsdb.path=metrics"]
    a.start("prometheus", "--config.file=prometheus.yml", *options)
    wait_for("three scrapes", lambda: len(query(a, "starling_ready == 1")) == 3)

    for panel in json.loads((PACKAGING / "grafana/dashboard.json").read_text())["panels"]:
        for target in panel["targets"]:
            text = target["expr"].replace("$job", "starling").replace("$__rate_interval", "1m")
            wait_for(text, lambda: query(a, text))  # noqa: B023  (it is called at once)
    assert alerts(a) == set()

    nodes[2].kill()
    wait_for("the margin", lambda: "StarlingVoterMissing" in alerts(a))
    nodes[1].kill()
    wait_for("the alert", lambda: "StarlingNoQuorum" in alerts(a, 'alertstate="firing"'))
    start(b)
    start(c)
    wait_for("the end of the alerts", lambda: not alerts(a))
