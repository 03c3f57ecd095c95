// RecoveryService: whether the quorum is lost, and the commit that makes this node the only voter.
#include "auction/auctions.hpp"
#include "base/mutant.hpp"
#include "crdt/store.hpp"
#include "node/kit/far_members.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/position.hpp"
#include "node/services/recovery/recovery_service.hpp"
#include "quorum/names.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <iterator>
#include <string>

namespace starling::node {
namespace {

// Long enough for a dial, and then for the failure detector.
constexpr Duration recovery_waits_min = std::chrono::seconds{3};
constexpr Duration recovery_waits_max = std::chrono::seconds{12};

tl::unexpected<Error> quorum_alive(std::size_t alive, const quorum::Electorate& electorate,
                                   const std::string& how) {
    return failure(ErrorCode::conflict, "quorum_alive",
                   std::to_string(alive) + " of " + std::to_string(electorate.size()) + " voters " +
                       how + ", and a quorum is " + std::to_string(electorate.majority()),
                   "the mesh needs no forced recovery; starling members shows the voters");
}

// The connected peers come first, because the others are dialled in waves.
std::vector<NodeId> members_to_poll(const gossip::Gossip& gossip, const Turn& turn) {
    std::vector<NodeId> ids(turn.links.begin(), turn.links.end());
    std::ranges::set_difference(live_peers(gossip), turn.links, std::back_inserter(ids));
    return ids;
}

// A replica of a strict key shows a version that a quorum agreed on. Every node has these, so they
// may be newer than the surviving votes.
void merge_strict_replicas(quorum::StoredRegisters& registers, crdt::Store& store, Effects& out) {
    // The votes may hold only some keys of a transaction, but the store has all of them or none.
    Position position(store);
    for (auto& [name, stored] : registers) {
        const Bytes& batch = stored.state.snapshot.batch;
        if (!batch.empty() && !position.is_reached(batch)) stored.state.snapshot = {};
    }
    std::string after;
    for (auto views = store.list("", after, limits::page_items, out); !views.empty();
         views = store.list("", after, limits::page_items, out)) {
        after = views.back().key;
        for (crdt::View& view : views) {
            if (view.type != crdt::Type::agreed) continue;
            quorum::Snapshot& snapshot = registers[quorum::plain_name(view.key)].state.snapshot;
            if (snapshot.version >= view.agreed) continue;
            const auto written_ms = shown_trace(view.author.trace, view.time.ms()).written_ms;
            snapshot = {view.agreed, std::move(view.value), {}, written_ms};
        }
    }
    for (auto& [name, stored] : registers) {  // listings leave out the replicas of removals
        const std::string_view key = quorum::called_name(name);
        const std::uint64_t version = key.empty() ? 0 : store.agreed_version(key, out);
        if (version > stored.state.snapshot.version) stored.state.snapshot = {version, {}, {}, 0};
    }
}

}  // namespace

void RecoveryService::recover(const Turn& turn) {
    if (recoverers_.empty() && !is_pending_) return recovery_.reset();
    if (auto error = level_.recovery_refusal(is_pending_)) return refuse_recovery(*error, turn);
    const BootTime now = turn.now.boot_time;
    Gathering& gathering = gather_from_voters(recovery_, turn);
    const bool has_polled_all = gathering.poll(members_to_poll(gossip_, turn), now);
    const auto is_lost = is_quorum_lost(gathering, now);
    if (!is_lost) return refuse_recovery(is_lost.error(), turn);
    if (!*is_lost || !has_polled_all) return gathering.on_tick(turn);
    RecoveryReport report = report_of(gathering, now);
    for (const auto& [call, is_forcing] : recoverers_) {
        if (!is_forcing) turn.out.answer(call, Ok{report});
    }
    std::erase_if(recoverers_, [](const auto& each) { return !each.second; });
    if (!is_forced()) return recovery_.reset();
    gathering.begin_pages(true);
    std::uint64_t known = 0;
    for (const auto& [node, source] : gathering.sources()) {
        const bool is_there =
            source.is_responding(now) || (source.heard && gossip_.may_answer(node));
        if (is_there && !source.is_done) return gathering.on_tick(turn);
        known = std::max(known, source.state.round);
    }
    if (!quorum_.load_values(now, turn.out)) return gathering.on_tick(turn);
    commit(true, known, report, turn);
    // Their observers may be gone too, and they would be chosen as voters and replicas of tasks.
    if (!far_members(gossip_).empty()) {
        for (const NodeId& node : gathering.silent())
            gossip_.declare_dead(node, turn.now, turn.out);
    }
    for (const auto& [call, is_forcing] : std::exchange(recoverers_, {})) {
        turn.out.answer(call, Ok{report});
    }
    end_pending(turn.out);
    recovery_.reset();
}

bool RecoveryService::seems_alive(const Gathering& gathering, const NodeId& voter,
                                  BootTime now) const {
    const auto reaches = [&](const auto& each) {
        const std::vector<NodeId>& reached = each.second.state.reached;
        return each.second.is_responding(now) && std::ranges::find(reached, voter) != reached.end();
    };
    return gossip_.hears(voter) || std::ranges::any_of(gathering.sources(), reaches);
}

// I2, I3
Result<bool> RecoveryService::is_quorum_lost(const Gathering& gathering, BootTime now) const {
    const quorum::Electorate& electorate = gathering.electorate();
    std::size_t voting = can_vote() ? 1 : 0;
    std::size_t silent = 0;
    std::size_t doubtful = 0;  // silent voters that may be alive
    for (const auto& [node, source] : gathering.sources()) {
        if (gathering.is_voting(node, now)) ++voting;
        if (!source.is_responding(now)) {
            ++silent;
            if (electorate.seat_of(node) != nullptr && seems_alive(gathering, node, now))
                ++doubtful;
        } else if (source.state.is_recovering && node < gossip_.id()) {
            return failure(ErrorCode::conflict, "recovery_running",
                           "node " + node.brief() + " is already recovering the mesh",
                           "wait for it with starling status --wait");
        }
    }
    if (STARLING_MUTANT(358, voting >= electorate.majority(), false)) {
        return quorum_alive(voting, electorate, "respond");
    }
    const Duration age = gathering.age(now);
    const bool is_informed = store_.has_caught_up() && !gossip_.is_unreached();
    if (silent > 0 && age < recovery_waits_min) return false;
    if ((doubtful > 0 || !is_informed) && age < recovery_waits_max) return false;
    if (doubtful > 0 && voting + doubtful >= electorate.majority()) {
        return quorum_alive(voting + doubtful, electorate, "are alive as far as other nodes know");
    }
    if (is_informed) return true;
    return failure(ErrorCode::overloaded, "not_ready",
                   "this node cannot recover the mesh before it has the state of the other nodes",
                   "wait with starling status --wait, or use another surviving node");
}

RecoveryReport RecoveryService::report_of(const Gathering& gathering, BootTime now) const {
    RecoveryReport report;
    report.voters = static_cast<std::uint32_t>(gathering.electorate().size());
    for (const NodeId& voter : gathering.electorate().nodes()) {
        const bool votes = voter == gossip_.id() ? can_vote() : gathering.is_voting(voter, now);
        if (!votes) report.voters_lost.push_back(voter.hex());
    }
    report.survivors.push_back(gossip_.id().hex());
    for (const auto& [node, source] : gathering.sources()) {
        if (source.is_responding(now)) report.survivors.push_back(node.hex());
    }
    return report;
}

// A pending recovery goes on until it succeeds, or the mesh turns out not to need it.
void RecoveryService::refuse_recovery(const Error& error, const Turn& turn) {
    for (const auto& [call, is_forcing] : std::exchange(recoverers_, {})) {
        turn.out.answer(call, Failed{error});
    }
    if (is_pending_ && error.name == "quorum_alive") {
        turn.out.trace(Event::recovery_refused, quorum_.registers().voters());
        end_pending(turn.out);
    }
    if (!is_pending_) return recovery_.reset();
    if (recovery_) recovery_->on_tick(turn);
}

void RecoveryService::end_pending(Effects& out) {
    if (std::exchange(is_pending_, false)) out.erase(Table::meta, view_of(recovery_pending_key));
}

// I1
void RecoveryService::commit(bool founds, std::uint64_t known, RecoveryReport& report,
                             const Turn& turn) {
    const quorum::Registers& registers = quorum_.registers();
    auto [stored, tasks] = salvage_.take(turn.out);
    if (registers.acceptor() != nullptr) registers.acceptor()->add_newer_to(stored);
    merge_strict_replicas(stored, store_, turn.out);
    known = std::max({known, own_state().round, registers.electorate().epoch()});
    for (const auto& [name, each] : stored) {
        known = std::max({known, each.accepted.round, each.state.snapshot.version});
    }
    const std::uint64_t floor = quorum::floor_above(known, turn.now.wall, gossip_.id());
    const quorum::Electorate next =
        founds ? registers.electorate().recovered({gossip_.id(), setup_.journal}, floor,
                                                  wall_ms(turn.now.wall))
               : registers.electorate();
    quorum_.recover(next, floor, std::move(stored), turn.now, turn.out);
    auctions_.recover({.number = next.epoch(), .memory = next.seats().front().voter.journal},
                      std::move(tasks), turn.now, turn.out);
    salvage_.release_pieces(turn.out);
    end_restore(turn.out);
    const auction::Gauges gauges = auctions_.gauges();
    report.recovered = true;
    report.registers = registers.acceptor()->size();
    report.tasks = gauges.custody_unfinished + gauges.custody_finished + gauges.custody_dormant;
    report.floor = floor;
    turn.out.trace(Event::mesh_recovered, floor, report.registers, report.tasks);
    backup_.reset();  // it begins again, because its salvage is gone
    backup_values_.stop();
}

}  // namespace starling::node
