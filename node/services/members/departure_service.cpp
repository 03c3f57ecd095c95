#include "node/services/members/departure_service.hpp"

#include "auction/auctions.hpp"
#include "base/stored.hpp"
#include "node/calls/members.hpp"
#include "node/kit/departures.hpp"
#include "node/kit/position.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/write_hook.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration farewell_confirmed_within = std::chrono::seconds{10};
constexpr Duration reservations_handed_within = std::chrono::seconds{10};  // at least
constexpr Duration reservations_look_period = std::chrono::milliseconds{50};
constexpr Duration farewell_period = std::chrono::milliseconds{500};
constexpr Duration departure_grace = std::chrono::seconds{5};

struct StoredFarewell {
    gossip::Removal removal;
    bool keeps_tokens = false;

    STARLING_FIELDS(removal, keeps_tokens)
};

Error vote_not_handed_over() {
    return {ErrorCode::unknown, "timed_out",
            "this node could not hand over its vote in time, so it remains a member",
            "starling status must show a quorum; try again with a longer --timeout", Changed::no};
}

Error local_tasks_unfinished() {
    return {ErrorCode::unknown, "timed_out",
            "only this node stores some unfinished tasks or dead letters, so it remains a member",
            "let the tasks finish or cancel them, and drop the dead letters", Changed::no};
}

Error values_not_handed_over(std::size_t values, bool is_drained) {
    return {ErrorCode::unknown, "timed_out",
            "no member that stays has confirmed " + std::to_string(values) +
                " of this node's large values and values on disk, so it remains a member" +
                (is_drained ? "; it takes no new work until it restarts" : ""),
            "a member that is not ephemeral must be reachable and have free disk space; try again "
            "with a longer --timeout",
            is_drained ? Changed::unknown : Changed::no};
}

Error departure_unconfirmed() {
    return {ErrorCode::unknown, "timed_out",
            "no other member has confirmed the departure yet; the node accepts no changes, and "
            "exits when one does",
            "keep the node running and check starling members; repeat the command to wait again",
            Changed::unknown};
}

Error tokens_already_decided(bool are_kept) {
    return {ErrorCode::invalid, "invalid",
            "the departure of this node is final, and so is what happens to its tokens",
            are_kept ? "repeat the command with --keep-tokens"
                     : "repeat the command without --keep-tokens",
            Changed::no};
}

Error removed_before_handover() {
    return {ErrorCode::invalid, "node_removed",
            "an earlier departure or a removal ended this node's membership first, so the mesh may "
            "lack its latest writes",
            "repeat those writes on another member", Changed::unknown};
}

// Any other removal, even a farewell that was not stored, says nothing about the latest writes.
bool is_confirmed_farewell(const gossip::Removal& farewell, const gossip::Gossip& gossip) {
    const auto& removals = gossip.revocations().removals();
    const auto stored = removals.find(farewell.node);
    return stored != removals.end() && stored->second.signer == farewell.signer &&
           stored->second.proof == farewell.proof;
}

}  // namespace

DepartureService::DepartureService(const Cores& cores)
    : key_(cores.setup.key),
      gossip_(cores.gossip),
      store_(cores.store),
      quorum_(cores.quorum),
      auctions_(cores.auctions),
      calls_(cores.calls),
      hooks_(cores.hooks),
      tokens_(cores),
      values_(cores) {
    const ByteView key = view_of(farewell_key);
    const auto bytes = cores.records.read(Table::meta, key);
    if (!bytes || gossip_.is_removed(gossip_.id())) return;
    Decoder decoder;
    auto stored = loaded_record<StoredFarewell>(decoder, Table::meta, key, *bytes);
    farewell_ = std::move(stored.removal);
    keeps_tokens_ = stored.keeps_tokens;
    stage_ = Stage::unconfirmed;  // I4
    resumes_ = true;
    repeat_ = cores.now.boot_time;
}

std::optional<Error> DepartureService::obstacle() const {
    const quorum::Electorate& electorate = quorum_.registers().electorate();
    const bool is_sole = electorate.size() == 1 && electorate.seat_of(gossip_.id()) != nullptr;
    if (is_sole && willing_spares(gossip_, electorate) == 0) {
        return Error{ErrorCode::conflict, "voter_needed",
                     "this node is the only voter, and there is no spare to take over its vote",
                     "add a node first; to give up the whole mesh, delete its data directories",
                     Changed::no};
    }
    if (!gossip_.is_alone()) return std::nullopt;
    return Error{ErrorCode::overloaded, "not_ready", "this node reaches no other member",
                 "wait until it does, or run starling member remove on another member",
                 Changed::no};
}

void DepartureService::on(CallId call, const LeaveForeverAsk& ask, const Turn& turn) {
    if (stage_ == Stage::unconfirmed) {
        if (ask.keep_tokens != keeps_tokens_)
            return turn.out.answer(call, Failed{tokens_already_decided(keeps_tokens_)});
        stage_ = Stage::farewell;
        until_ = turn.now.boot_time + farewell_confirmed_within;
    }
    keeps_tokens_ = ask.keep_tokens || (keeps_tokens_ && stage_ != Stage::staying);
    if (stage_ == Stage::staying) {
        if (auto fault = obstacle()) return turn.out.answer(call, Failed{std::move(*fault)});
        stage_ = Stage::vote;
        until_ = turn.now.boot_time + ask.timeout;
        repeat_ = turn.now.boot_time;
        values_.begin_pass(false, turn.now.boot_time);
        announce(turn);
    }
    callers_.insert(call);
}

void DepartureService::announce(const Turn& turn) {
    attributes_ = gossip_.hello().claim.attributes;
    gossip_.set_attributes(departing_attributes(attributes_), turn.now, turn.out);
}

void DepartureService::on_tick(const Turn& turn) {
    if (stage_ == Stage::staying) return;
    const BootTime now = turn.now.boot_time;
    if (std::exchange(resumes_, false)) {
        announce(turn);
        calls_.ask(DrainAsk{}, [](const Result<Done>&, const Turn&) {});
        auctions_.drain(turn.now, turn.out);
    }
    if (stage_ != Stage::gone && gossip_.is_removed(gossip_.id())) conclude(turn);
    if (stage_ == Stage::vote) hand_over_vote(turn);
    if (stage_ == Stage::work && now >= until_) end_work(turn);
    if (stage_ == Stage::reservations) hand_over_reservations(turn);
    if (stage_ == Stage::farewell || stage_ == Stage::unconfirmed) say_farewell(turn);
    if (stage_ == Stage::gone && now >= until_) stage_ = Stage::staying;
}

bool DepartureService::are_values_held() {
    return values_.advance();
}

// The log has the reason too, because nobody reads the response when an ephemeral node stops.
void DepartureService::give_up_for_values(const Turn& turn) {
    turn.out.trace(Event::values_not_handed_over, values_.left());
    give_up(values_not_handed_over(values_.left(), stage_ != Stage::vote), turn);
}

void DepartureService::hand_over_vote(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (now >= repeat_) {
        repeat_ = now + reservations_look_period;
        has_handed_values_ = are_values_held();
    }
    const bool has_seat = quorum_.registers().electorate().seat_of(gossip_.id()) != nullptr;
    const bool is_free = !has_seat && !auctions_.custodian().keeps_local_tasks();
    if (is_free && has_handed_values_) {
        stage_ = Stage::work;
        draining_ = calls_.ask(DrainAsk{}, [this](const Result<Done>&, const Turn& at) {
            if (stage_ == Stage::work) end_work(at);
        });
    } else if (callers_.empty() || now >= until_) {
        if (is_free) return give_up_for_values(turn);
        give_up(has_seat ? vote_not_handed_over() : local_tasks_unfinished(), turn);
    }
}

void DepartureService::end_work(const Turn& turn) {
    stage_ = Stage::reservations;
    calls_.end(draining_);
    auctions_.drain(turn.now, turn.out);
    repeat_ = turn.now.boot_time;
    until_ = std::max(until_, repeat_ + reservations_handed_within);
    values_.begin_pass(true, repeat_);
}

void DepartureService::hand_over_reservations(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (now < repeat_) return;
    repeat_ = now + reservations_look_period;
    if (!are_values_held()) {
        if (now >= until_) give_up_for_values(turn);
        return;
    }
    if (hooks_.hand_over(turn)) return begin_farewell(turn);
    if (now < until_) return;
    give_up(
        {ErrorCode::unknown, "timed_out",
         "this node could not hand over its reservations in time, so it remains a member; it "
         "takes no new work until it restarts",
         "starling status must show a quorum; try again with a longer --timeout", Changed::unknown},
        turn);
}

void DepartureService::begin_farewell(const Turn& turn) {
    if (const auto marked = tokens_.keep_own(keeps_tokens_, turn); !marked)
        return give_up(marked.error(), turn);
    stage_ = Stage::farewell;
    farewell_ = gossip::make_removal(key_.id(), key_, Position(store_).stored_here(turn));  // I2
    turn.out.persist(Table::meta, view_of(farewell_key), StoredFarewell{farewell_, keeps_tokens_});
    repeat_ = turn.now.boot_time;
    until_ = repeat_ + farewell_confirmed_within;
}

void DepartureService::say_farewell(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (stage_ == Stage::farewell && now >= until_) {
        stage_ = Stage::unconfirmed;  // I4
        fail_callers(departure_unconfirmed(), turn);
    }
    if (now < repeat_) return;
    repeat_ = now + farewell_period;
    turn.out.send_all(turn.links, gossip::RevocationNews{.removals = {farewell_}});
    turn.out.hold_until_durable(Kind::revocations);  // so that it follows this node's last writes
}

void DepartureService::conclude(const Turn& turn) {
    if (stage_ == Stage::farewell && is_confirmed_farewell(farewell_, gossip_)) {
        for (const CallId call : std::exchange(callers_, {})) turn.out.answer(call, Ok{Done{}});
    } else {
        fail_callers(removed_before_handover(), turn);
    }
    stage_ = Stage::gone;  // I3
    until_ = turn.now.boot_time + departure_grace;
}

void DepartureService::give_up(const Error& error, const Turn& turn) {
    stage_ = Stage::staying;
    values_.stop();
    if (!attributes_.empty()) {  // the pin after the first byte may have been renewed meanwhile
        const auto voting = attributes_.front();
        attributes_ = gossip_.hello().claim.attributes;
        attributes_.front() = voting;
    }
    gossip_.set_attributes(attributes_, turn.now, turn.out);
    fail_callers(error, turn);
}

void DepartureService::fail_callers(const Error& error, const Turn& turn) {
    for (const CallId call : std::exchange(callers_, {})) turn.out.answer(call, Failed{error});
}

std::optional<BootTime> DepartureService::next_deadline() const {
    if (stage_ == Stage::staying) return std::nullopt;
    if (stage_ == Stage::reservations || stage_ == Stage::unconfirmed) return repeat_;
    const bool repeats = stage_ == Stage::farewell || stage_ == Stage::vote;
    return repeats ? std::min(until_, repeat_) : until_;
}

STARLING_REGISTER_SERVICE(DepartureService)

}  // namespace starling::node
