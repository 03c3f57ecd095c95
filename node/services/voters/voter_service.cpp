#include "node/services/voters/voter_service.hpp"

#include "auction/auctions.hpp"
#include "base/limits.hpp"
#include "crdt/store.hpp"
#include "node/kit/inputs.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/voting.hpp"
#include "node/links/rollback_marks.hpp"
#include "node/policy/standing_rules.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <cctype>
#include <tuple>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr std::size_t spares_asked = 4;
constexpr Duration spare_search_pause = std::chrono::milliseconds{500};
constexpr Duration electorate_compare_pause = std::chrono::seconds{5};

JournalId memory_of(const quorum::Registers& registers) {
    const quorum::Seat* seat = registers.own_memory();
    return seat == nullptr ? JournalId() : seat->voter.journal;
}

}  // namespace

auction::Seats seats_of(const quorum::Registers& registers) {
    const quorum::Electorate& electorate = registers.electorate();
    const quorum::Seat* own = registers.own_memory();
    return {electorate.epoch(),
            electorate.size(),
            {electorate.seated().begin(), electorate.seated().end()},
            memory_of(registers),
            own == nullptr ? 0 : electorate.sources_for(*own)};
}

VoterService::VoterService(const Cores& cores)
    : gossip_(cores.gossip),
      store_(cores.store),
      quorum_(cores.quorum),
      auctions_(cores.auctions),
      rules_(cores.rules),
      calls_(cores.calls),
      grows_by_default_(cores.setup.genesis.has_secret),
      founders_(cores.setup.genesis.voters),
      peer_list_(cores.setup.peer_list.begin(), cores.setup.peer_list.end()),
      began_(cores.now.boot_time),
      search_at_(began_),
      compared_(began_) {
    if (quorum_.registers().own_memory() != nullptr && !auctions_.members().votes())
        report_at_ = began_;
    // A start awaits these peers before the node votes (node/core/rollback_vouching.cpp).
    cores.marks.set_awaited([this](const NodeId& peer) {
        return std::ranges::count(gossip_.neighbours(), peer) > 0 ||
               std::ranges::count(quorum_.registers().voter_nodes(), peer) > 0;
    });
}

// Before seats are removed, each voter copies what only the vacated one may have shared with it.
std::uint64_t VoterService::copy_in() const {
    const quorum::Electorate& electorate = quorum_.registers().electorate();
    return wishes_.shrinks(electorate) ? electorate.vacated() : 0;
}

bool VoterService::share_electorate(const Turn& turn) {
    const quorum::Registers& registers = quorum_.registers();
    const auction::Seats& known = auctions_.members().seats();
    const bool is_new = known.number != registers.electorate().epoch();
    const bool has_changed =
        is_new || known.memory != memory_of(registers) || known.copy_in != copy_in();
    if (has_changed) {
        // A node that gets a seat has not kept track of who is new.
        if (known.memory.is_zero()) began_ = turn.now.boot_time;
        auction::Seats seats = seats_of(registers);
        seats.copy_in = copy_in();
        if (is_new) turn.out.send_all(turn.links, quorum::ElectorateNews{registers.electorate()});
        auctions_.on_seats(std::move(seats), turn.now, turn.out);
        search_at_ = turn.now.boot_time;
    }
    quorum_.on_task_replica({auctions_.members().votes(), auctions_.copied_in()});
    if (has_changed && !auctions_.members().seats().memory.is_zero())
        report_at_ = turn.now.boot_time;
    report_copy(turn);
    return has_changed;
}

// I5
void VoterService::report_copy(const Turn& turn) {
    if (!report_at_) return;
    const quorum::Registers& registers = quorum_.registers();
    const quorum::Seats report = registers.report();
    const bool votes = report.handover && report.handover->keeps_tasks;
    const bool is_over = votes || registers.own_memory() == nullptr;
    if (!is_over && turn.now.boot_time < *report_at_) return;
    turn.out.send_all(turn.links, report);
    if (!is_over) far_report_.begin(gossip_, turn);
    report_at_ = turn.now.boot_time + quorum::copy_report_period;
    if (is_over) report_at_.reset();
}

void VoterService::greet(const NodeId& peer, Effects& out) const {
    const quorum::Electorate& electorate = quorum_.registers().electorate();
    if (electorate.epoch() != 0) out.send(peer, quorum::ElectorateNews{electorate});
}

void VoterService::stop(CallId call, const StopAsk& ask, const Turn& turn) {
    if (!stopping_) {
        const Duration within = std::min<Duration>(ask.within, std::chrono::hours{24});
        stopping_.emplace(gossip_, quorum_.registers(), turn.now.boot_time, within);
        search_at_ = turn.now.boot_time;
        searched_ = turn.now.boot_time - spare_search_pause;
    }
    calls_.ask(DrainAsk{},
               [call](const Result<Done>&, const Turn& at) { at.out.answer(call, Ok{Done{}}); });
}

void VoterService::on_member(const gossip::MemberChange& change, const Turn& turn) {
    using gossip::MemberState;
    const BootTime now = turn.now.boot_time;
    search_at_ = now;
    leaving_of_.reset();
    const bool was_alive = change.from == MemberState::alive || change.from == MemberState::suspect;
    // Nodes that are no voters skip this, because a large mesh has many of them.
    const bool may_search = quorum_.registers().electorate().seat_of(gossip_.id()) != nullptr;
    if (may_search && change.to == MemberState::alive && (!was_alive || change.restarted)) {
        newcomers_[change.node] = now + limits::spare_after;  // I3
    }
}

void VoterService::on_tick(const Turn& turn) {
    compare_electorates(turn);
    report_copy(turn);
    if (far_report_.is_due(turn.now.boot_time)) {
        far_report_.send_wave(quorum_.registers().report(), turn);
    }
    needs_spares_ = false;
    if (quorum_.registers().acceptor() != nullptr) update_wishes(turn);
}

// A peer that knows a later electorate replies with it.  This makes up for lost frames.
void VoterService::compare_electorates(const Turn& turn) {
    const quorum::Registers& registers = quorum_.registers();
    for (const NodeId& node : auctions_.take_disagreeing()) {
        turn.out.send(node, quorum::ElectorateNews{registers.electorate()});
    }
    if (registers.reachable() >= registers.needed()) compared_ = turn.now.boot_time;
    if (turn.now.boot_time - compared_ < electorate_compare_pause) return;
    compared_ = turn.now.boot_time;
    turn.out.send_all(turn.links, quorum::ElectorateNews{registers.electorate()});
}

void VoterService::update_wishes(const Turn& turn) {
    if (store_.agreed_version(policy_key, turn.out) != rules_.version()) {
        rules_.refresh(store_, turn.out);
    }
    VoterRules rules = rules_.policy().voters();
    const bool is_automatic = rules.is_automatic || (rules.count == 0 && grows_by_default_);
    const quorum::Registers& registers = quorum_.registers();
    if (rules.count == 0) rules.count = registers.electorate().former_size();
    const BootTime now = turn.now.boot_time;
    note_departures(now);
    if (search_at_ && now >= *search_at_ &&
        std::exchange(leaving_of_, departures_of_) != departures_of_) {
        wishes_.leaving = departures_.voters;
        for (const NodeId& node : registers.voter_nodes()) {
            if (std::ranges::binary_search(departures_.voters, node)) continue;
            const auto member = gossip_.member(node);
            if (member && voting_of(*member) == Voting::decline) wishes_.leaving.push_back(node);
        }
    }
    const std::size_t size = registers.voters();
    needs_spares_ = is_busy() || registers.reachable() < size || !wishes_.leaving.empty() ||
                    rules.count > size || (is_automatic && size < voters_for(limits::members));
    if (const auto due = next_search(); due && now >= *due) find_spares(now);  // I4
    wishes_.count = rules.count;
    if (is_automatic) {
        std::size_t eligible = size - wishes_.leaving.size() + spare_count_;
        if (!rules.is_automatic && permanent_count_ < 5)
            eligible = std::min<std::size_t>(eligible, 3);  // I6
        wishes_.count = std::max(size, voters_for(eligible));
    }
    if (departures_.seats != 0) wishes_.count = departures_.seats;
    wishes_.replace_after = rules.replace_after;
    wishes_.is_urgent = auctions_.custodian().tombstones().size() >= limits::task_tombstones;
    quorum::Wishes wishes = wishes_;
    if (stopping_) stopping_->on_tick(wishes, turn);
    quorum_.wish(std::move(wishes));
}

void VoterService::note_departures(BootTime now) {
    const quorum::Electorate& electorate = quorum_.registers().electorate();
    const std::pair basis(gossip_.roots().table, electorate.epoch());
    if (std::exchange(departures_of_, basis) == basis) return;
    Departures next = departures_from(gossip_, electorate);
    if (next.voters != departures_.voters) search_at_ = now;
    departures_ = std::move(next);
}

// I6. The same for the nodes that have had one entry of the list, so that they count once.
std::optional<std::string> VoterService::permanent_name(const gossip::MemberView& member) const {
    if (member.claim != nullptr) {
        for (std::string address : member.claim->addresses) {
            std::ranges::transform(address, address.begin(), [](unsigned char letter) {
                return static_cast<char>(std::tolower(letter));
            });
            if (peer_list_.contains(address)) return address;
        }
    }
    if (std::ranges::count(founders_, member.id, &Voter::node) == 0) return std::nullopt;
    return member.id.hex();
}

// Permanent spares come first, and then those that have run for the longest time.
void VoterService::find_spares(BootTime now) {
    searched_ = now;
    search_at_.reset();
    wishes_.spares.clear();
    spare_count_ = permanent_count_ = 0;
    if (stopping_) newcomers_.clear();  // I3
    if (!stopping_ && now < began_ + limits::spare_after) {
        search_at_ = began_ + limits::spare_after;
        return;
    }
    std::erase_if(newcomers_, [&](const auto& each) { return each.second <= now; });
    for (const auto& [node, from] : newcomers_) search_at_ = earlier(search_at_, from);
    std::vector<std::tuple<bool, Boot, NodeId>> spares;
    std::set<std::string> permanent;
    for (const gossip::MemberView& member : gossip_.members()) {
        const bool has_seat = quorum_.registers().electorate().seat_of(member.id) != nullptr;
        const bool may_vote = has_seat ? std::ranges::count(wishes_.leaving, member.id) == 0
                                       : is_fit_to_vote(member) && !newcomers_.contains(member.id);
        if (!may_vote) continue;
        const auto name = permanent_name(member);
        if (name) permanent.insert(*name);
        if (!has_seat) spares.emplace_back(!name, member.boot(), member.id);
    }
    permanent_count_ = permanent.size();
    std::ranges::sort(spares);
    spare_count_ = spares.size();
    spares.resize(std::min(spares.size(), spares_asked));
    for (const auto& [is_unlisted, boot, node] : spares) wishes_.spares.push_back(node);
}

std::optional<BootTime> VoterService::next_deadline() const {
    const auto next = earlier(earlier(next_search(), report_at_), far_report_.next_deadline());
    return stopping_ ? earlier(next, stopping_->next_deadline()) : next;
}

std::optional<BootTime> VoterService::next_search() const {
    if (!needs_spares_ || !search_at_) return std::nullopt;
    return std::max(*search_at_, searched_ + spare_search_pause);
}

void VoterService::measure(Metrics& metrics) const {
    const quorum::Registers& registers = quorum_.registers();
    metrics.gauges.insert(metrics.gauges.end(),
                          {{"voters", registers.voters()},
                           {"voters_needed", registers.needed()},
                           {"task_tombstones", auctions_.custodian().tombstones().size()}});
}

STARLING_REGISTER_SERVICE(VoterService)

}  // namespace starling::node
