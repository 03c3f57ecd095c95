#include "node/founding/founding.hpp"

#include "base/assert.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration founder_query_period = std::chrono::milliseconds{200};
constexpr Duration joiner_query_period = std::chrono::milliseconds{400};
constexpr std::size_t others_queried = 5;  // at a time, besides the founders
constexpr Duration peer_heard_for = std::chrono::seconds{3};

// Safety does not depend on these. They let founders that all lost their disks find a member.
constexpr Duration others_awaited = std::chrono::milliseconds{600};
constexpr Duration member_awaited = std::chrono::seconds{2};

std::string comma_list(const std::vector<std::string>& items, const char* separator) {
    std::string text;
    for (const std::string& item : items) text += (text.empty() ? "" : separator) + item;
    return text;
}

// Two voters would tolerate no more failures than one.
Bytes genesis_of_founders(const NodeId& root, const std::vector<FounderKeys>& founders) {
    gossip::Genesis genesis;
    genesis.root = root;
    genesis.has_secret = true;
    for (const FounderKeys& each : founders) genesis.voters.push_back({each.node, each.journal});
    if (founders.size() < founders_max) genesis.voters.resize(1);
    std::ranges::sort(genesis.voters);
    return encoded(genesis);
}

}  // namespace

Founding::Founding(FoundingSetup setup, BootTime now)
    : setup_(std::move(setup)), record_(setup_.stored), query_at_(now), lead_from_(now) {
    const std::vector<std::string>& entries = setup_.entries;
    STARLING_ASSERT(setup_.founders <= std::min(entries.size(), founders_max));
    founders_.assign(entries.begin(),
                     entries.begin() + static_cast<std::ptrdiff_t>(setup_.founders));
    record_.entry = setup_.own;
    if (!genesis_in(record_.pledge)) record_.pledge.clear();
    if (entries.size() > setup_.founders) lead_from_ += others_awaited;
}

PeerReport Founding::report(const PeerQuery& query) const {
    return {query, setup_.run, setup_.keys, record_.entry, founders_, record_.pledge};
}

bool Founding::has_asked(const PeerQuery& query) const {
    return query.run == setup_.run && query.entry < setup_.entries.size();
}

bool Founding::is_founder() const {
    return std::ranges::find(founders_, record_.entry) != founders_.end();
}

void Founding::on_tick(BootTime now, FoundingEffects& out) {
    if (record_.entry != setup_.stored.entry) {
        setup_.stored.entry = record_.entry;
        out.store = record_;
    }
    lead(now, out);
    if (now >= query_at_) query(now, out);
}

void Founding::query(BootTime now, FoundingEffects& out) {
    query_at_ = now + (is_founder() ? founder_query_period : joiner_query_period);
    const auto ask = [&](std::size_t entry) {
        if (setup_.entries[entry] == record_.entry) return;
        out.queries.push_back({setup_.run, round_, static_cast<std::uint32_t>(entry)});
    };
    for (std::size_t entry = 0; entry < setup_.founders; ++entry) ask(entry);
    const std::size_t others = setup_.entries.size() - setup_.founders;
    for (std::size_t i = 0; i < std::min(others, others_queried); ++i) {
        ask(setup_.founders + next_other_++ % others);
    }
}

void Founding::next_round(BootTime now, FoundingEffects& out) {
    ++round_;
    query(now, out);
}

void Founding::pledge(Bytes genesis, BootTime now, FoundingEffects& out) {
    record_.pledge = std::move(genesis);
    if (STARLING_MUTANT(371, true, false)) out.store = record_;
    confirmed_.reset();
    next_round(now, out);  // I2
}

void Founding::on_report(const PeerReport& report, BootTime now, FoundingEffects& out) {
    PeerQuery query = report.query;
    if (STARLING_MUTANT(372, false, true)) query = {setup_.run, round_, query.entry};
    if (!has_asked(query) || query.round != round_) return;
    if (report.run == setup_.run && record_.entry.empty() && !founders_.empty()) {
        record_.entry = setup_.entries[query.entry];
        return on_tick(now, out);
    }
    // A name that stands for all nodes leads to this one too.
    if (report.run == setup_.run && query.entry >= setup_.founders) return;
    Peer& peer = peers_[query.entry] = {Heard::report, now, report};
    peer.report.query = query;
    follow(now, out);
    lead(now, out);
}

void Founding::on_member(const PeerQuery& query, BootTime now) {
    if (!has_asked(query)) return;
    peers_[query.entry] = {Heard::member, now};
    lead_from_ = now + member_awaited;
}

void Founding::on_other_secret(const PeerQuery& query, BootTime now) {
    if (has_asked(query)) peers_[query.entry] = {Heard::other_secret, now};
}

void Founding::on_unresolved(std::uint32_t entry, BootTime now) {
    peers_[entry] = {Heard::unresolved, now};
}

const PeerReport* Founding::valid_report(std::uint32_t entry) const {
    const auto found = peers_.find(entry);
    if (found == peers_.end() || found->second.heard != Heard::report) return nullptr;
    const PeerReport& report = found->second.report;
    return report.query.round == round_ && objection(report).empty() ? &report : nullptr;
}

// Why a founder's report does not count; empty if it does.
std::string Founding::objection(const PeerReport& report) const {
    const std::string& entry = setup_.entries[report.query.entry];
    if (report.founders.empty()) return "it only joins an existing mesh";
    if (report.founders != founders_) {
        return "it has a different list of peers, which begins with " +
               comma_list(report.founders, ",");
    }
    if (report.entry.empty()) {
        return "it does not find itself in the list; start it with --advertise " + entry;
    }
    if (report.entry != entry) return "this address leads to the node " + report.entry;
    for (const auto& [index, peer] : peers_) {
        const bool is_twin = peer.heard == Heard::report && peer.report.query.round == round_ &&
                             peer.report.run != report.run && index != report.query.entry &&
                             peer.report.keys.node == report.keys.node;
        if (is_twin) return "its data directory is a copy of another node's";
    }
    return report.keys.node == setup_.keys.node ? "its data directory is a copy of this node's"
                                                : "";
}

std::optional<gossip::Genesis> Founding::genesis_in(const Bytes& pledge) const {
    if (pledge.empty()) return std::nullopt;
    Decoder decoder;
    auto genesis = decoded<gossip::Genesis>(decoder, pledge);
    if (!genesis || genesis->root != setup_.root) return std::nullopt;
    return genesis;
}

void Founding::follow(BootTime now, FoundingEffects& out) {
    if (!is_founder() || record_.entry == founders_.front()) return;
    const PeerReport* leader = valid_report(0);
    if (leader == nullptr || leader->pledge == record_.pledge) return;
    if (genesis_in(leader->pledge)) pledge(leader->pledge, now, out);
}

void Founding::lead(BootTime now, FoundingEffects& out) {
    if (founders_.empty() || record_.entry != founders_.front() || now < lead_from_) return;
    std::vector<const PeerReport*> reports;
    std::vector<std::uint64_t> runs;
    for (std::uint32_t entry = 1; entry < setup_.founders; ++entry) {
        const PeerReport* report = valid_report(entry);
        if (report == nullptr && STARLING_MUTANT(373, true, entry == 1)) return;
        if (report == nullptr) continue;
        reports.push_back(report);
        runs.push_back(report->run);
    }
    if (Bytes chosen = choose(reports); chosen != record_.pledge) {
        return pledge(std::move(chosen), now, out);
    }
    const auto agrees = [&](const PeerReport* each) { return each->pledge == record_.pledge; };
    if (STARLING_MUTANT(374, !std::ranges::all_of(reports, agrees), false)) return;
    if (STARLING_MUTANT(375, confirmed_ != runs, false)) {  // I4
        confirmed_ = std::move(runs);
        return next_round(now, out);
    }
    if (auto genesis = genesis_in(record_.pledge)) {
        out.founded = Founded{std::move(*genesis), roster(reports)};
    }
}

std::vector<FounderKeys> Founding::roster(const std::vector<const PeerReport*>& all) const {
    std::vector<FounderKeys> keys{setup_.keys};
    for (const PeerReport* report : all) keys.push_back(report->keys);
    return keys;
}

Bytes Founding::choose(const std::vector<const PeerReport*>& reports) const {
    if (const auto held = genesis_in(record_.pledge)) {
        // Only its author can have founded a genesis, so the author may replace a lost founder.
        const Voter self{setup_.keys.node, setup_.keys.journal};
        const bool is_author = std::ranges::find(held->voters, self) != held->voters.end();
        return is_author ? genesis_of_founders(setup_.root, roster(reports)) : record_.pledge;
    }
    std::set<Bytes> pledges;
    for (const PeerReport* report : reports) {
        if (genesis_in(report->pledge)) pledges.insert(report->pledge);
    }
    if (STARLING_MUTANT(376, pledges.size() == 1, false)) return *pledges.begin();  // I3
    return genesis_of_founders(setup_.root, roster(reports));
}

// Why this node cannot proceed with that peer; empty if the peer is ready.
std::string Founding::obstacle(std::uint32_t entry, BootTime now) const {
    const auto found = peers_.find(entry);
    if (found == peers_.end() || now - found->second.at > peer_heard_for) return "no answer";
    switch (found->second.heard) {
        case Heard::unresolved:
            return "the name does not resolve";
        case Heard::other_secret:
            return "it has a different cluster secret";
        case Heard::member:
            return "it has not admitted this node yet";
        case Heard::report:
            break;
    }
    return entry < setup_.founders ? objection(found->second.report) : "it belongs to no mesh yet";
}

std::string Founding::waiting_for(BootTime now) const {
    std::vector<std::string> awaited;
    for (std::uint32_t entry = 0; entry < setup_.entries.size(); ++entry) {
        const auto found = peers_.find(entry);
        const bool refuses = found != peers_.end() && found->second.heard == Heard::other_secret;
        const bool is_needed = entry < setup_.founders || founders_.empty();
        if (setup_.entries[entry] == record_.entry || !(is_needed || refuses)) continue;
        const std::string why = obstacle(entry, now);
        if (why.empty()) continue;
        awaited.emplace_back(setup_.entries[entry]).append(" (").append(why).append(")");
        if (awaited.size() == founders_max) break;
    }
    if (!awaited.empty()) return "waiting for " + comma_list(awaited, ", ");
    if (founders_.empty()) return "waiting for a member, but the list names no other node";
    return "waiting for the founders " + comma_list(founders_, ", ") + " to reach each other";
}

}  // namespace starling::node
