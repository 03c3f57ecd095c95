#include "node/services/members/findings.hpp"

#include "base/characters.hpp"
#include "base/hlc.hpp"
#include "base/limits.hpp"
#include "base/via_address.hpp"
#include "node/services/members/name_findings.hpp"
#include "node/services/members/task_findings.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

namespace starling::node {
namespace {

constexpr std::int64_t skew_warning_ms = 1000;
constexpr std::uint64_t mebibyte = 1024ULL * 1024;
constexpr std::uint64_t disk_warning_bytes = 1024 * mebibyte;
constexpr std::size_t quoted_bytes = 80;  // keeps all findings within one response

// The findings of one check, which leaves `check` to diagnosis_of().
using Findings = std::vector<Finding>;

Finding finding_about(const std::string& node, Severity severity, std::string name,
                      std::string message, std::string advice) {
    return {{}, std::move(name), severity, node, std::move(message), std::move(advice)};
}

Findings or_passed(Findings found, std::string message, std::string advice = {}) {
    if (!found.empty()) return found;
    return {finding_about({}, Severity::ok, "ok", std::move(message), std::move(advice))};
}

std::string quoted_or(const std::string& text, const std::string& otherwise) {
    return text.empty() || text.size() > quoted_bytes ? otherwise : printable(text);
}

std::string peer_label(const ProbedPeer& peer) {
    return member_label(peer.id, peer.name);
}

std::string own_address_of(const Status& status) {
    return quoted_or(status.addresses.empty() ? "" : status.addresses.front(), "its address");
}

std::string mebibytes_text(std::uint64_t bytes) {
    return std::to_string(bytes / mebibyte) + " MiB";
}

// "3 nodes": this node and those that responded.
std::string respondents_text(const Examination& exam) {
    const auto peers = std::ranges::count_if(
        exam.peers, [](const ProbedPeer& peer) { return peer.vitals.has_value(); });
    return peers == 0 ? "1 node" : std::to_string(peers + 1) + " nodes";
}

// Such a node cannot tell whether the other members are down, or only it is cut off.
bool has_met_nobody(const Status& status) {
    return !status.ready && status.links == 0 && status.mode != MemberMode::draining;
}

constexpr const char* advice_before_joining =
    "this node has not joined yet: open the port for TCP and UDP, and run starling doctor on "
    "another member";

Finding draining_finding(const std::string& id, const std::string& label) {
    return finding_about(id, Severity::warning, "draining",
                         label + " is draining, so it takes no new work",
                         "unless it is stopping or leaving, restart it; starling leave --forever "
                         "retires it, or says what its departure waits for");
}

Findings check_cluster_options(const Examination& exam) {
    const std::string mesh = "mesh " + exam.status.mesh.substr(0, 8);
    const std::string otherwise = "; to join another mesh, empty the data directory";
    Findings found;
    if (exam.cluster.is_secret_unknown) {
        found.push_back(finding_about(
            exam.status.id, Severity::warning, "secret_unknown",
            "this node belongs to " + mesh + ", which does not know the secret in --secret-file",
            "unless the node has yet to learn of a rotation, restart it with the right secret" +
                otherwise));
    }
    if (const auto& peers = exam.cluster.foreign_peers; !peers.empty()) {
        const std::string more =
            peers.size() > 1 ? " and " + std::to_string(peers.size() - 1) + " more" : "";
        found.push_back(finding_about(exam.status.id, Severity::warning, "peers_foreign",
                                      "this node belongs to " + mesh +
                                          ", but --peers leads to another mesh at " +
                                          quoted_or(peers.front(), "one entry") + more,
                                      "restart the node with the right --peers" + otherwise));
    }
    return found;
}

Findings check_readiness(const Examination& exam) {
    const Status& status = exam.status;
    Findings found = check_cluster_options(exam);
    if (!status.ready && (status.needs_recovery || status.mode != MemberMode::draining)) {
        found.push_back(
            finding_about(status.id, Severity::problem, "not_ready",
                          status.needs_recovery
                              ? "this node is not ready until the mesh is recovered"
                              : "this node has not joined its mesh, or is still copying the state",
                          "fix the other findings, then wait with starling status --wait"));
    }
    if (status.mode == MemberMode::draining) {
        found.push_back(draining_finding(status.id, "this node"));
    }
    for (const ProbedPeer& peer : exam.peers) {
        if (!peer.is_draining || !peer.vitals) continue;
        found.push_back(draining_finding(peer.id, peer_label(peer)));
    }
    return or_passed(std::move(found), "this node is ready");
}

constexpr const char* advice_for_relayed =
    "start a member with --relay at each address in this node's --via, and open that port";

bool is_relayed(const Status& status) {
    return !status.addresses.empty() && relay_in(status.addresses.front());
}

Finding broken_link_finding(const std::string& label, const ProbedPeer& peer) {
    return finding_about(peer.id, Severity::warning, "link_broken",
                         "the link between " + label + " and " + peer_label(peer) +
                             " is broken, although other nodes reach both",
                         "repair the route or the firewall between them; no detour works yet, "
                         "so work that needs both of them waits");
}

// Both ends have responded, so neither is down. A link that both report is named once.
void add_links_between_peers(const Examination& exam, Findings& found) {
    constexpr std::size_t findings_max = 40;  // keeps all findings within one response
    for (const ProbedPeer& one : exam.peers) {
        for (const ProbedPeer& other : exam.peers) {
            if (one.id >= other.id || !one.vitals || !other.vitals) continue;
            if (!one.unheard_by.contains(other.id) && !other.unheard_by.contains(one.id)) continue;
            if (found.size() < findings_max && !exam.paths.has_path_between(one.id, other.id))
                found.push_back(broken_link_finding(peer_label(one), other));
        }
    }
}

Finding silent_peer_finding(const ProbedPeer& peer, const Status& status) {
    const std::string label = peer_label(peer);
    const std::string address = quoted_or(peer.address, "its address");
    if (peer.is_dialled && is_relayed(status)) {
        return finding_about(peer.id, Severity::problem, "inbound_blocked",
                             label + " does not respond through this node's relays",
                             advice_for_relayed);
    }
    if (peer.is_dialled) {
        return finding_about(peer.id, Severity::problem, "inbound_blocked",
                             "this node connects to " + label + ", but gets no response",
                             "check that " + label + " is not paused and can connect to " +
                                 own_address_of(status) +
                                 ": open the firewall, or correct this node's --advertise");
    }
    if (peer.is_heard) {
        return finding_about(
            peer.id, Severity::problem, "outbound_blocked",
            label + " connects to this node, but this node cannot connect to " + address,
            "open the firewall for that address, or correct the --advertise of " + label);
    }
    const std::string advice =
        "start it or repair the network; if it will not return, run starling member remove " +
        peer.id.substr(0, 8);
    return finding_about(peer.id, Severity::warning, "member_offline",
                         label + " at " + address + " is not reachable in either direction",
                         has_met_nobody(status) ? advice_before_joining : advice);
}

Findings check_reachability(const Examination& exam) {
    Findings found;
    if (!exam.unresolved.empty())
        found.push_back(unresolved_names_finding(exam.status.id, exam.unresolved));
    if (exam.status.unreached) {
        found.push_back(finding_about(
            exam.status.id, Severity::problem, "unreached",
            "no other node can connect to this node at " + own_address_of(exam.status),
            is_relayed(exam.status)
                ? advice_for_relayed
                : "open the firewall, publish the port, pass another address with "
                  "--advertise, or name a relay with --via"));
    }
    for (const ProbedPeer& peer : exam.peers) {
        if (peer.vitals || peer.has_other_protocol) continue;
        if (peer.had_stalled_disk) continue;  // check_disks() names it
        if (peer.has_forwarders || (peer.is_heard && (peer.is_dialled || peer.is_routed))) {
            found.push_back(unresponsive_finding(peer.id, peer_label(peer), peer.is_heard));
            continue;
        }
        const bool others_hear_it = std::ranges::any_of(exam.peers, [&](const ProbedPeer& other) {
            return other.vitals && !peer.unheard_by.contains(other.id);
        });
        if (peer.is_alive && others_hear_it) {
            found.push_back(broken_link_finding(quoted_or(exam.status.name, "this node"), peer));
            if (!peer.is_dialled && !peer.is_heard) continue;  // else a direction can be named
        }
        found.push_back(silent_peer_finding(peer, exam.status));
        if (peer.is_unresolved && !peer.is_dialled) found.back().advice = advice_for_names;
    }
    add_links_between_peers(exam, found);
    for (Finding& finding : path_findings(exam.paths)) found.push_back(std::move(finding));
    std::string passed = "connections work in both directions between " + respondents_text(exam);
    if (std::ranges::none_of(exam.peers, [](const auto& peer) { return peer.vitals.has_value(); }))
        passed = "there is no other member to check";
    if (exam.unprobed > 0) passed += "; " + std::to_string(exam.unprobed) + " were not probed";
    found = or_passed(std::move(found), passed);
    if (exam.is_too_large_for_map) {
        found.push_back(finding_about({}, Severity::ok, "ok",
                                      "the mesh is too large for a map of its links, so a path "
                                      "has at most one forwarder",
                                      {}));
    }
    return found;
}

Findings check_quorum(const Examination& exam) {
    const Status& status = exam.status;
    const std::string available = std::to_string(status.voters_available) + " of " +
                                  std::to_string(status.voters) + " voters are available";
    const std::string margin =
        status.failures_tolerated == 0
            ? available + ", and no more may fail"
            : available + ", and " + std::to_string(status.failures_tolerated) + " more may fail";
    const std::string grow = R"(add "voters": {"count": "auto"} to the policy)";
    if (status.needs_recovery) {
        return {finding_about(
            {}, Severity::problem, "needs_recovery",
            "so many voters have lost or restored their disks that no quorum can return",
            "run starling mesh recover on one node to see what may be lost, then add --force")};
    }
    if (status.voters_available < status.voters_needed) {
        const char* first_aid = exam.unresolved.empty() ? advice_before_joining : advice_for_names;
        return {
            finding_about({}, Severity::problem, "no_quorum",
                          available + ", but a quorum is " + std::to_string(status.voters_needed),
                          has_met_nobody(status) || !exam.unresolved.empty()
                              ? first_aid
                              : "start the missing voters or repair the network; only if they "
                                "are permanently lost, "
                                "run starling mesh recover --force on one surviving node")};
    }
    if (status.removed_voters > 0) {
        return {finding_about({}, Severity::warning, "removed_voter",
                              "a removed node still has a voter's seat; " + margin,
                              "if this lasts, add a node that can take the seat")};
    }
    if (status.voters_available < status.voters) {
        return {finding_about({}, Severity::warning, "voters_missing", margin,
                              status.spares > 0
                                  ? "start the missing voter, or wait until a spare replaces it"
                                  : "start the missing voter, or add a node that can replace it")};
    }
    if (status.failures_tolerated == 0 && status.spares >= 2) {
        return {finding_about({}, Severity::warning, "few_voters",
                              margin + ", although the mesh has spare nodes",
                              "unless the number of voters is already growing, " + grow)};
    }
    if (status.voters == 1 && status.alive >= 3) {
        return {finding_about({}, Severity::warning, "few_voters",
                              "one node is the only voter, and too few others offer to vote",
                              "start two more nodes without --no-vote, or with Voting::spare")};
    }
    if (status.failures_tolerated == 0) {
        return or_passed({}, margin, "a mesh needs three voters to survive the loss of one");
    }
    if (status.voters >= 5 || status.voters + status.spares < 5) return or_passed({}, margin);
    return or_passed({}, margin + "; the mesh could have five voters",
                     R"(if five nodes are permanent, add "voters": {"count": 5} to the policy)");
}

Findings check_clocks(const Examination& exam) {
    Findings found;
    for (const ProbedPeer& peer : exam.peers) {
        const std::int64_t skew = std::abs(peer.ahead_ms);
        if (skew <= skew_warning_ms) continue;
        const bool is_far = skew > count_ms(HybridClock::ahead_max);
        found.push_back(finding_about(
            peer.id, is_far ? Severity::problem : Severity::warning, "clock_skew",
            "the clock of " + peer_label(peer) + " is " + std::to_string((skew + 500) / 1000) +
                (peer.ahead_ms > 0 ? " s ahead of" : " s behind") + " this node's",
            "synchronize both clocks with NTP; the time of day decides between concurrent writes "
            "and when tokens expire"));
    }
    // Every record seems to be in the future to a node whose own clock is behind.
    const auto later = std::ranges::count_if(
        exam.peers, [](const ProbedPeer& peer) { return peer.ahead_ms > skew_warning_ms; });
    constexpr std::size_t named_max = 32;  // keeps all findings within one response
    const std::size_t named = 2 * later > std::ssize(exam.peers) ? 0 : named_max;
    for (std::size_t i = 0; i < std::min(named, exam.ahead.size()); ++i)
        found.emplace_back(exam.ahead[i]).severity = Severity::problem;
    return or_passed(std::move(found),
                     "no clock differs by more than 1 s, on " + respondents_text(exam));
}

void check_disk_of(const std::string& id, const std::string& label, const Vitals& vitals,
                   Findings& found) {
    const std::string free = label + " has " + mebibytes_text(vitals.free_bytes) + " of free disk";
    if (vitals.free_bytes < limits::disk_low_bytes) {
        found.push_back(finding_about(id, Severity::problem, "disk_full",
                                      free + " space, and refuses writes",
                                      "free some space; the node then resumes by itself"));
    } else if (vitals.free_bytes < disk_warning_bytes) {
        found.push_back(finding_about(id, Severity::warning, "disk_low", free + " space",
                                      "free some space; below 64 MiB the node refuses writes"));
    }
    if (vitals.lag_ms > static_cast<std::uint64_t>(count_ms(limits::degraded_after))) {
        found.push_back(finding_about(
            id, Severity::warning, "disk_slow",
            "the disk or event loop of " + label + " lags by " + std::to_string(vitals.lag_ms) +
                " ms, so it accepts no tasks",
            "reduce the load on that machine, or move the data directory to a faster disk"));
    }
}

Findings check_disks(const Examination& exam) {
    Findings found;
    if (exam.is_journal_deleted) {
        found.push_back(finding_about(
            exam.status.id, Severity::problem, "journal_missing",
            "this node's journal.db has been deleted or moved, so it refuses writes",
            "run starling backup before you stop the node, and then starling restore"));
    }
    check_disk_of(exam.status.id, "this node", exam.own, found);
    for (const ProbedPeer& peer : exam.peers) {
        if (peer.vitals) {
            check_disk_of(peer.id, peer_label(peer), *peer.vitals, found);
        } else if (peer.had_stalled_disk) {
            found.push_back(finding_about(
                peer.id, Severity::problem, "disk_stalled",
                peer_label(peer) +
                    " does not respond, and its disk had stalled when it was last heard",
                "repair its disk; the node has paused itself, and rejoins once a write completes"));
        }
    }
    return or_passed(std::move(found),
                     "at least 1 GiB is free and writes keep up, on " + respondents_text(exam));
}

std::string use_text(const PoolUse& pool) {
    std::string text =
        pool.name + ": " + pool.amount_text(pool.used) + " of " + pool.amount_text(pool.size);
    for (const auto& [user, amount] : pool.largest) {
        text += &user == &pool.largest.front().first ? "; largest: " : ", ";
        text += quoted_or(user, "(a long name)") + " " + pool.amount_text(amount);
    }
    if (pool.full_in) {
        const auto hours = std::chrono::ceil<std::chrono::hours>(*pool.full_in).count();
        text += "; at its recent growth it is full within " +
                (hours > 48 ? std::to_string((hours + 23) / 24) + " days"
                            : std::to_string(hours) + " h");
    }
    if (pool.retention) {
        const auto minutes = std::chrono::floor<std::chrono::minutes>(*pool.retention).count();
        text +=
            "; the largest is retained for " + (minutes >= 120 ? std::to_string(minutes / 60) + " h"
                                                               : std::to_string(minutes) + " min");
    }
    return pool.evicted == 0 ? text : text + "; " + std::to_string(pool.evicted) + " evicted early";
}

Findings check_storage(const Examination& exam) {
    constexpr std::size_t losses_shown = 5;
    Findings found;
    const auto add = [&](Severity severity, std::string name, std::string message,
                         std::string advice) {
        found.push_back(finding_about(exam.status.id, severity, std::move(name), std::move(message),
                                      std::move(advice)));
    };
    for (const PoolUse& pool : exam.pools) {
        if (pool.is_refusing) {
            add(Severity::problem, pool.name + "_full", use_text(pool) + "; new data is refused",
                pool.advice);
        } else if (!pool.evicts && pool.used > pool.size / 5 * 4) {
            add(Severity::warning, pool.name + "_large", use_text(pool), pool.advice);
        } else {
            add(Severity::ok, "ok", use_text(pool), {});
        }
        for (std::size_t place = 0; place < std::min(pool.losses.size(), losses_shown); ++place) {
            add(Severity::warning, pool.name + "_lost",
                "this node has deleted " + printable(pool.losses[place]), pool.advice);
        }
    }
    return found;
}

Findings check_versions(const Examination& exam) {
    Findings found;
    for (const ProbedPeer& peer : exam.peers) {
        if (peer.vitals && peer.vitals->version != exam.own.version) {
            found.push_back(finding_about(
                peer.id, Severity::warning, "version_differs",
                peer_label(peer) + " runs version " + quoted_or(peer.vitals->version, "unknown") +
                    ", and this node " + exam.own.version,
                "install the same release on every machine, and restart the older nodes"));
        } else if (!peer.vitals && peer.has_other_protocol) {
            found.push_back(finding_about(
                peer.id, Severity::problem, "protocol_differs",
                peer_label(peer) + " uses another protocol version, so its frames are refused",
                "install the same release on every machine; the log event node.protocol_differs "
                "has both numbers"));
        }
    }
    if (exam.next_level != 0) {
        found.push_back(
            finding_about(exam.status.id, Severity::warning, "upgrade_unfinished",
                          "a finish to level " + std::to_string(exam.next_level) +
                              " has begun, so nodes may refuse to start with the earlier release",
                          "run starling upgrade finish again, or with --cancel"));
    }
    return or_passed(std::move(found),
                     "version " + exam.own.version + " runs on " + respondents_text(exam));
}

// Tools renew a certificate when a third of its lifetime is left, which may be only hours.
Findings check_certificate(const Examination& exam, const ApiCertificateAsk& served) {
    constexpr std::uint64_t hour_ms = 3'600'000;
    constexpr const char* renew =
        "renew the files of --tls-cert and --tls-key; a node renews its own certificate when it "
        "restarts";
    const std::uint64_t now = exam.own.wall_ms;
    const std::uint64_t left = served.valid_until_ms - std::min(now, served.valid_until_ms);
    const std::uint64_t lifetime = served.valid_until_ms - served.valid_from_ms;
    Findings found;
    const auto add = [&](Severity severity, const char* name, const std::string& state,
                         const char* advice) {
        found.push_back(finding_about(exam.status.id, severity, name,
                                      "the certificate of --api " + state, advice));
    };
    if (left == 0) {
        add(Severity::problem, "certificate_expired",
            "has expired, so clients that verify it cannot connect", renew);
    } else if (now < served.valid_from_ms) {
        add(Severity::problem, "certificate_early", "is not valid yet",
            "check the clocks of this machine and of the certificate's issuer");
    } else if (left < std::min(hour_ms * 24 * 14, lifetime / 5)) {
        add(Severity::warning, "certificate_expiring",
            "expires within " + std::to_string(left / hour_ms + 1) + " h", renew);
    }
    if (!served.lost_host.empty()) {
        add(Severity::warning, "certificate_mismatch",
            "was renewed without the name " + printable(served.lost_host),
            "renew it with that name, or clients that verify it cannot connect");
    }
    if (!served.renewal_fault.empty()) {
        add(Severity::warning, "certificate_unusable",
            "cannot be renewed: " + printable(served.renewal_fault),
            "correct the files of --tls-cert and --tls-key before the node restarts");
    }
    return or_passed(std::move(found), "the certificate of --api is valid");
}

}  // namespace

std::string member_label(const std::string& id, const std::string& name) {
    return quoted_or(name, id.substr(0, 8));
}

// The peer read its clock at some moment of the round trip.
std::int64_t clock_lead_ms(std::uint64_t peer_wall_ms, WallTime now, Duration round_trip) {
    const auto theirs =
        static_cast<std::int64_t>(std::min<std::uint64_t>(peer_wall_ms, INT64_MAX / 2));
    const std::int64_t latest = count_ms(now.time_since_epoch());
    const std::int64_t earliest = latest - std::max<std::int64_t>(0, count_ms(round_trip));
    return theirs - std::clamp(theirs, earliest, latest);
}

Diagnosis diagnosis_of(const Examination& examination) {
    Diagnosis diagnosis{examination.status.id, Severity::ok, {}};
    const auto add = [&](const char* check, Findings findings) {
        for (Finding& finding : findings) {
            finding.check = check;
            diagnosis.severity = std::max(diagnosis.severity, finding.severity);
            diagnosis.findings.push_back(std::move(finding));
        }
    };
    add("node", check_readiness(examination));
    add("reachability", check_reachability(examination));
    add("quorum", check_quorum(examination));
    add("clocks", check_clocks(examination));
    add("disk", check_disks(examination));
    add("storage", check_storage(examination));
    add("versions", check_versions(examination));
    if (examination.certificate) {
        add("certificate", check_certificate(examination, *examination.certificate));
    }
    add("tasks", task_findings(examination));
    for (const Finding& finding : examination.others) add(finding.check.c_str(), {finding});
    return diagnosis;
}

}  // namespace starling::node
