#include "node/services/members/doctor_service.hpp"

#include "node/calls/listings.hpp"
#include "node/calls/members.hpp"
#include "node/kit/service_type.hpp"
#include "node/routes/router.hpp"
#include "node/services/members/name_findings.hpp"
#include "quorum/quorum.hpp"
#include <starling/version.hpp>

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// A refusal is logged once a minute for as long as such frames arrive.
constexpr Duration refusal_remembered = std::chrono::minutes{2};
constexpr Duration heard_recently = std::chrono::seconds{1};

std::uint64_t boot_ms_of(Moment now) {
    return static_cast<std::uint64_t>(count_ms(now.boot_time.time_since_epoch()));
}

Vitals vitals_of(const Status& status, Moment now) {
    const Duration lag = std::max(status.oldest_batch, status.last_turn);
    return {STARLING_VERSION_TEXT, wall_ms(now.wall), status.free_bytes,
            static_cast<std::uint64_t>(count_ms(lag))};
}

}  // namespace

// The voters come first, and then the members that are in doubt.
std::vector<gossip::MemberView> DoctorService::members_by_priority() const {
    std::vector<gossip::MemberView> members = gossip_.members();
    const auto has_seat = [&](const gossip::MemberView& member) {
        return quorum_.registers().electorate().seat_of(member.id) != nullptr;
    };
    std::erase_if(members, [&](const gossip::MemberView& member) {
        return member.id == gossip_.id() || member.state == gossip::MemberState::left;
    });
    std::ranges::sort(members, {}, [&](const gossip::MemberView& member) {
        return std::tuple(!has_seat(member), member.state != gossip::MemberState::suspect,
                          member.state != gossip::MemberState::alive, member.id);
    });
    return members;
}

std::vector<std::uint64_t> DoctorService::unheard_members() const {
    std::vector<std::uint64_t> unheard;
    for (const gossip::MemberView& member : members_by_priority()) {
        if (unheard.size() == Checkup::unheard_max) break;
        if (!gossip_.may_answer(member.id)) unheard.push_back(member.id.prefix());
    }
    return unheard;
}

std::vector<ReportedDetour> DoctorService::own_detours() const {
    std::vector<ReportedDetour> detours;
    if (router_.has_map() || router_.routed_links() == 0) return detours;
    for (const gossip::MemberView& member : members_by_priority()) {
        if (detours.size() == Checkup::detours_max) break;
        const std::vector<NodeId> via = router_.via(member.id);
        if (!via.empty()) detours.push_back({member.id.prefix(), via.front().prefix()});
    }
    return detours;
}

KnownPaths DoctorService::known_paths(const Round& round, const Status& status) const {
    KnownPaths paths{status.id, {}, router_.has_map(), status.voters_needed};
    const std::vector<gossip::MemberView> members = gossip_.members();
    std::map<std::uint64_t, NodeId> ids;
    for (const gossip::MemberView& member : members) ids.emplace(member.id.prefix(), member.id);
    for (const gossip::MemberView& member : members) {
        const std::vector<MemberHop> hops = router_.hops_of(member.id);
        const bool is_reached = paths.has_map ? !hops.empty() : round.detours.contains(member.id);
        if (!is_reached && member.id != gossip_.id()) continue;
        const std::string id = member.id.hex();
        ReachedMember& reached = paths.members[id];
        reached.label = member_label(id, member.claim ? member.claim->name : std::string{});
        const quorum::Seat* seat = quorum_.registers().electorate().seat_of(member.id);
        reached.is_voter = seat != nullptr && !seat->is_vacant();
        for (const MemberHop& hop : hops) reached.hops.insert(hop.id);
        for (const NodeId& forwarder : router_.via(member.id)) {
            paths.members[paths.self].forwarders[id].push_back(forwarder.hex());
        }
    }
    for (const auto& [respondent, detours] : round.detours) {
        const auto reached = paths.members.find(respondent.hex());
        for (const auto& [peer, forwarder] : detours) {
            if (reached == paths.members.end() || !ids.contains(peer) || !ids.contains(forwarder))
                continue;
            reached->second.forwarders[ids.at(peer).hex()] = {ids.at(forwarder).hex()};
        }
    }
    return paths;
}

void DoctorService::diagnose(CallId call, const ProtocolRefusals& refusals,
                             std::vector<Finding> found, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    Round round{call, {}, std::move(found)};
    std::set<NodeId> probed;
    for (const gossip::MemberView& member : members_by_priority()) {
        if (round.peers.size() == probed_max) {
            ++round.unprobed;
            continue;
        }
        probed.insert(member.id);
        ProbedPeer& peer = round.peers[member.id];
        peer.id = member.id.hex();
        if (member.claim) peer.name = member.claim->name;
        if (!member.addresses->empty()) peer.address = member.addresses->front();
        peer.is_draining = member.mode() == gossip::Mode::draining;
        const auto refusal = refusals.find(member.id);
        peer.has_other_protocol =
            refusal != refusals.end() && now - refusal->second < refusal_remembered;
    }
    round.survey = {gossip_, std::move(probed), {patience, probe_pause, true}, now};
    rounds_[++last_round_] = std::move(round);
    const auto count = [&](const TaskQuery& query, std::optional<std::uint64_t> Round::*total) {
        calls_.ask(TaskSearchAsk{query}, [this, total, number = last_round_](
                                             const Result<TaskPage>& page, const Turn& later) {
            const auto open = rounds_.find(number);
            if (open == rounds_.end()) return;
            open->second.*total = page && page->counts ? page->counts->total : 0;
            advance(number, open->second, later);
        });
    };
    count({.max = 1, .counts = true, .stuck = true}, &Round::stuck_tasks);
    count({.max = 1, .counts = true, .diverged = true}, &Round::diverged_tasks);
    calls_.ask(StrandedTasksAsk{},
               [this, number = last_round_](const Result<StrandedTasks>& tasks, const Turn& later) {
                   const auto open = rounds_.find(number);
                   if (open == rounds_.end()) return;
                   open->second.stranded = tasks.value_or(StrandedTasks{});
                   advance(number, open->second, later);
               });
}

// The pin is the last word of the claim's attributes (kit/api_endpoint.hpp).
void DoctorService::on(CallId call, const ApiCertificateAsk& ask, const Turn& turn) {
    Bytes attributes = gossip_.hello().claim.attributes;
    const std::size_t size = ask.pin.size();
    if (attributes.size() <= size || attributes[attributes.size() - size - 1] != ' ') {
        const Error refusal{ErrorCode::invalid, "invalid", "the node has no such pin to replace",
                            "start it with --api", Changed::no};
        return turn.out.answer(call, Failed{refusal});
    }
    std::copy(ask.pin.rbegin(), ask.pin.rend(), attributes.rbegin());
    gossip_.set_attributes(std::move(attributes), turn.now, turn.out);
    certificate_ = ask;
    turn.out.answer(call, Ok{Done{}});
}

void DoctorService::on(CallId call, const ClusterOptionsAsk& ask, const Turn& turn) {
    const std::uint64_t mesh = gossip_.hello().mesh.prefix();
    if (ask.is_secret_unknown && !cluster_.is_secret_unknown) {
        turn.out.trace(Event::secret_unknown, mesh);
    }
    if (ask.foreign_peers.size() > cluster_.foreign_peers.size()) {
        turn.out.trace(Event::peers_foreign, mesh, ask.foreign_peers.size());
    }
    cluster_ = ask;
    turn.out.answer(call, Ok{Done{}});
}

void DoctorService::on(const NodeId& from, const Checkup& checkup, const Turn& turn) {
    if (!checkup.vitals) {
        calls_.ask(
            StatusAsk{}, [this, from, checkup](const Result<Status>& status, const Turn& later) {
                if (!status) return;
                later.out.send(
                    from, Checkup{checkup.round, checkup.sent_ms, vitals_of(*status, later.now),
                                  unheard_members(), own_detours()});
            });
        return;
    }
    const auto round = rounds_.find(checkup.round);
    if (round == rounds_.end()) return;
    const auto peer = round->second.peers.find(from);
    const std::uint64_t now_ms = boot_ms_of(turn.now);
    if (checkup.sent_ms > now_ms || !round->second.survey.accepts(from)) return;
    const std::chrono::milliseconds round_trip(static_cast<std::int64_t>(now_ms - checkup.sent_ms));
    peer->second.vitals = checkup.vitals;
    round->second.detours[from] = checkup.detours;
    for (auto& [id, other] : round->second.peers) {
        if (id != from && std::ranges::count(checkup.unheard, id.prefix()) > 0)
            other.unheard_by.insert(from.hex());
    }
    peer->second.ahead_ms = clock_lead_ms(checkup.vitals->wall_ms, turn.now.wall, round_trip);
}

void DoctorService::on_call_ended(CallId call) {
    std::erase_if(rounds_, [&](const auto& each) { return each.second.call == call; });
}

std::vector<PoolUse> DoctorService::pools(BootTime now) const {
    std::vector<PoolUse> all = hooks_.pool_uses();
    for (PoolUse& pool : all) pool.full_in = trends_.full_in(pool, now);
    return all;
}

void DoctorService::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (trends_.wants_sample(now) && store_.has_caught_up()) trends_.sample(pools(now), now);
    for (auto& [number, round] : rounds_) advance(number, round, turn);
}

void DoctorService::advance(std::uint64_t number, Round& round, const Turn& turn) {
    round.is_probed = round.is_probed || round.survey.is_over(turn.now.boot_time);
    if (!round.is_probed) return round.survey.send_due(Checkup{number, boot_ms_of(turn.now)}, turn);
    const bool has_counts = round.stuck_tasks && round.diverged_tasks && round.stranded;
    if (!has_counts || std::exchange(round.is_over, true)) return;
    calls_.ask(StatusAsk{}, [this, number](const auto& status, const Turn& later) {
        conclude(number, status.value_or(Status{}), later);
    });
}

void DoctorService::conclude(std::uint64_t number, const Status& status, const Turn& turn) {
    auto ended = rounds_.extract(number);
    if (ended.empty()) return;
    Round& round = ended.mapped();
    Examination examination{status,         vitals_of(status, turn.now), {}, {},
                            round.unprobed, level_.record().next};
    for (auto& [id, peer] : round.peers) {
        const auto member = gossip_.member(id);
        const auto heard = member ? member->heard : std::nullopt;
        peer.is_heard = heard && *heard >= round.survey.began() - heard_recently;
        peer.is_alive = member && member->state == gossip::MemberState::alive;
        peer.is_dialled = router_.is_direct(id);
        peer.is_routed = router_.is_routed(id);
        peer.has_forwarders = !router_.via(id).empty();
        peer.had_stalled_disk = member && member->had_stalled_disk;
        const bool has_vanished = !peer.vitals && !peer.is_heard && !peer.is_dialled;
        if (has_vanished && member && member->is_ephemeral()) continue;
        const auto name = member ? unresolved_among(*member->addresses, unresolved_) : std::nullopt;
        peer.is_unresolved = name.has_value();
        if (name) examination.unresolved.insert(*name);
        examination.peers.push_back(std::move(peer));
    }
    examination.paths = known_paths(round, status);
    examination.is_too_large_for_map = gossip_.belonging_count() > map_members_max;
    examination.pools = pools(turn.now.boot_time);
    for (Finding& finding : round.found)
        (finding.check.empty() ? examination.ahead : examination.others)
            .push_back(std::move(finding));
    examination.stuck_tasks = round.stuck_tasks.value_or(0);
    examination.diverged_tasks = round.diverged_tasks.value_or(0);
    examination.stranded = round.stranded.value_or(StrandedTasks{}).items;
    examination.certificate = certificate_;
    examination.is_journal_deleted = health_.is_journal_deleted;
    examination.cluster = cluster_;
    turn.out.answer(round.call, Ok{diagnosis_of(examination)});
}

std::optional<BootTime> DoctorService::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [number, round] : rounds_) {
        if (!round.is_probed) next = earlier(next, round.survey.next_deadline());
    }
    return next;
}

STARLING_REGISTER_SERVICE(DoctorService)

}  // namespace starling::node
