#include "quorum/registers.hpp"

#include "base/buggify.hpp"
#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "base/stored.hpp"
#include "quorum/names.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
namespace {

using namespace std::chrono_literals;

constexpr Duration looked_after_again = 60s;
constexpr Duration looked_after_within = 5s;
constexpr Duration loaded_values_stay = 10s;
constexpr std::size_t values_loaded_at_once = 256;

}  // namespace

Registers::Registers(Setup setup, const RecordSource& records, Moment now, Effects& out)
    : desk_{Electorate(std::move(setup.voters)),
            setup.self.node,
            setup.boot,
            stream_of(setup.self.node, setup.boot),
            Rng(setup.random_seed, setup.boot.value),
            0,
            {},
            {},
            0,
            {},
            {}},
      register_bytes_(setup.register_bytes),
      seating_(*this, setup.self, setup.boot, setup.seat_kept) {
    if (const auto kept = records.read(Table::meta, view_of(electorate_key))) {
        Decoder decoder;
        const auto electorate =
            loaded_record<Electorate>(decoder, Table::meta, view_of(electorate_key), *kept);
        if (desk_.electorate.is_followed_by(electorate)) {
            desk_.electorate = electorate;
        }
    }
    count_reachable();
    const Voter self{desk_.self, memory_in(records, setup.self.journal)};
    const auto place = desk_.electorate.index_of(self);
    if (!place) return;
    acceptor_.emplace(self, records, now, out, register_bytes_);
    freeing_.emplace(*place, desk_.electorate.size());
    for (const std::string& name : acceptor_->names()) note_record(name);
}

// REQUIRES: this node votes.
void Registers::note_record(const std::string& name) {
    if (const auto over = acceptor_->over_at(name)) freeing_->note(name, *over);
    note_use(name);
    const std::string_view plain = called_name(name);
    const bool is_slot = plain.starts_with(slot_prefix);
    if (is_slot || acceptor_->intent_under(name) != nullptr) transacted_.emplace_back(plain);
    if (is_slot) return;
    const bool is_again = !accepted_.empty() && accepted_.back() == plain;
    if (!plain.empty() && !is_again) accepted_.emplace_back(plain);
}

void Registers::change(Request request, Moment now, Effects& out) {
    request.deadline = std::min(request.deadline, now.boot_time + limits::operation_lifetime);
    // The operations that fill a queue may all be waiting for this release.
    const IntentEdit* part = intent_edit_of(request.operation.change);
    const std::size_t room = part != nullptr && part->step == IntentStep::release ? 2 : 1;
    if (desk_.answering < needed()) {
        refuse(request, Reason::no_quorum, out);  // I3
    } else if (waiting_ >= room * limits::operations_waiting ||
               proposer_of(request.name).waiting() >= room * limits::register_waiting) {
        refuse(request, Reason::overloaded, out);
    } else {
        submit(std::move(request), now, out);
    }
}

bool Registers::withdraw(Ticket ticket, const std::string& name) {
    const auto found = proposers_.find(name);
    if (found == proposers_.end() || !found->second.proposer.withdraw(ticket)) return false;
    --waiting_;
    rearm(name, found->second.proposer);
    return true;
}

void Registers::on_promised(const std::string& name, std::uint64_t round) {
    desk_.learn(round);
    const auto found = proposers_.find(name);
    if (found != proposers_.end()) found->second.proposer.on_promised(round);
}

void Registers::refuse(const Request& request, Reason reason, Effects& out) {
    const bool retried = request.operation.retried;
    desk_.finished.push_back({request.ticket,
                              retried ? Outcome::unknown : Outcome::not_applied,
                              reason,
                              0,
                              {},
                              {request.operation.id, request.operation.tried_after.value_or(0)}});
    if (reason == Reason::no_quorum) {
        STARLING_PROBE(quorum_missing);
        out.trace(Event::quorum_missing, trace_name(request.name), desk_.answering, needed());
    }
}

void Registers::submit(Request request, Moment now, Effects& out) {
    // The key of a transaction was often last changed by another node. This node's voter knows that
    // round, which saves the ballot that would be lost to learn it. A locked key is left out,
    // because a higher ballot would delay its release.
    const bool is_of_transaction = intent_edit_of(request.operation.change) != nullptr;
    if (is_of_transaction && acceptor_ && acceptor_->intent_under(request.name) == nullptr)
        on_promised(request.name, acceptor_->promised(request.name).round);
    Proposer& proposer = proposer_of(request.name);
    const std::size_t before = proposer.waiting();
    proposer.submit({request.ticket, std::move(request.operation), request.deadline}, now, out);
    waiting_ += proposer.waiting() - before;
    rearm(request.name, proposer);
}

Proposer& Registers::proposer_of(const std::string& name) {
    const auto found = proposers_.find(name);
    const bool full = proposers_.size() >= limits::registers_remembered;
    if (found == proposers_.end() && (full || STARLING_BUGGIFY(idle_proposers_forgotten))) {
        forget_idle();
    }
    auto& named = proposers_.try_emplace(name, Named{Proposer(name, desk_)}).first->second;
    named.used = ++calls_;
    return named.proposer;
}

// Forgets the half of the idle proposers that was used longest ago: slots and hints, no promises.
void Registers::forget_idle() {
    std::vector<std::uint64_t> uses;
    for (const auto& [name, named] : proposers_) {
        if (named.proposer.waiting() == 0) uses.push_back(named.used);
    }
    if (uses.empty()) return;
    const auto middle = uses.begin() + static_cast<std::ptrdiff_t>(uses.size() / 2);
    std::ranges::nth_element(uses, middle);
    for (auto each = proposers_.begin(); each != proposers_.end();) {
        auto& [name, named] = *each;
        if (named.proposer.waiting() > 0 || named.used > *middle) {
            ++each;
            continue;
        }
        proposer_timers_.set(name, std::nullopt);
        each = proposers_.erase(each);
    }
}

void Registers::rearm(const std::string& name, const Proposer& proposer) {
    proposer_timers_.set(name, proposer.next_deadline());
}

bool Registers::is_contended(const std::string& name, BootTime now) const {
    const auto found = desk_.contended.find(name);
    return found != desk_.contended.end() && now < found->second;
}

void Registers::note_away(const std::string& name, const OpId& id) {
    if (id.stream == desk_.stream) desk_.away[name].insert(id.seq);
}

void Registers::note_back(const std::string& name, const OpId& id) {
    const auto found = desk_.away.find(name);
    if (id.stream != desk_.stream || found == desk_.away.end()) return;
    found->second.erase(id.seq);
    if (found->second.empty()) desk_.away.erase(found);
}

std::uint64_t Registers::own_done_below(const std::string& name) const {
    const auto found = proposers_.find(name);
    return found == proposers_.end() ? desk_.first_away(name)
                                     : found->second.proposer.own_done_below();
}

template <class Message>
bool Registers::parks(const NodeId& from, const Message& message, Effects& out) {
    if (!acceptor_->on_disk().contains(message.name)) return false;
    idle_.park(message.name, {from, message}, out);
    return true;
}

bool Registers::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Moment now,
                           Effects& out) {
    if (fetcher_of(tag) != Fetcher::idle_values) return false;
    const auto reading = idle_.take_read(tag);
    if (!reading) return true;
    acceptor_->read_back(reading->name, stored.empty() ? ByteView() : stored.front(), out);
    note_use(reading->name);
    for (const auto& [from, request] : reading->parked) {
        if (const auto* each = std::get_if<Prepare>(&request)) on_prepare(from, *each, now, out);
        if (const auto* each = std::get_if<Accept>(&request)) on_accept(from, *each, now, out);
        if (const auto* each = std::get_if<Read>(&request)) on_read(from, *each, now, out);
    }
    return true;
}

bool Registers::load_values(BootTime now, Effects& out) {
    if (!acceptor_) return true;
    values_needed_until_ = now + loaded_values_stay;
    for (const std::string_view name : acceptor_->on_disk()) {
        if (idle_.read_count() >= values_loaded_at_once) break;
        idle_.read(std::string(name), out);
    }
    return acceptor_->on_disk().empty();
}

void Registers::load_values(const RecordSource& records, Effects& out) {
    while (acceptor_ && !acceptor_->on_disk().empty()) {
        const std::string name(*acceptor_->on_disk().begin());
        const auto stored = records.read(Table::registers, view_of(name));
        acceptor_->read_back(name, stored.value_or(Bytes()), out);
    }
}

RequestVerdict Registers::on_prepare(const NodeId& from, const Prepare& message, Moment now,
                                     Effects& out) {
    const RequestVerdict verdict = judge(from, message.epoch, out);
    if (verdict != RequestVerdict::handled || parks(from, message, out)) return verdict;
    acceptor_->on_prepare(from, message, now.boot_time, out);
    return RequestVerdict::handled;
}

RequestVerdict Registers::on_accept(const NodeId& from, const Accept& message, Moment now,
                                    Effects& out) {
    const RequestVerdict verdict = judge(from, message.epoch, out);
    if (verdict != RequestVerdict::handled || parks(from, message, out)) return verdict;
    acceptor_->on_accept(from, message, now.boot_time, out);
    note_record(message.name);
    return RequestVerdict::handled;
}

RequestVerdict Registers::on_read(const NodeId& from, const Read& message, Moment now,
                                  Effects& out) {
    const RequestVerdict verdict = judge(from, message.epoch, out);
    if (verdict != RequestVerdict::handled || parks(from, message, out)) return verdict;
    acceptor_->on_read(from, message, now.boot_time, out);
    note_use(message.name);
    return RequestVerdict::handled;
}

RequestVerdict Registers::on_purge(const NodeId& from, const Purge& message, Moment now,
                                   Effects& out) {
    const RequestVerdict verdict = judge(from, message.epoch, out);
    if (verdict != RequestVerdict::handled) return verdict;
    acceptor_->on_purge(from, message, now.boot_time, out);
    for (const auto& [name, round] : message.names) {
        if (acceptor_->accepted(name).is_zero()) freeing_->forget(name);
    }
    desk_.learn(acceptor_->floor().all);  // else this node's next new name is refused once
    return RequestVerdict::handled;
}

// What is over here, and was not freed by who ended it.
void Registers::look_after_names(Moment now, Effects& out) {
    if (!freeing_) return;
    const bool all_reachable = desk_.answering == desk_.electorate.seated().size();
    for (const std::string& name : freeing_->take_due(now.boot_time, all_reachable)) {
        const auto over = acceptor_->over_at(name);
        if (!over) continue;
        // Retention shrinks as decisions pile up, so look at a retained one every day.
        const BootTime due = std::min(acceptor_->retained_until(name).value_or(*over),
                                      std::max(*over, now.boot_time + limits::decision_name_held));
        const bool early = due > now.boot_time;
        freeing_->note(name, early ? due : now.boot_time + looked_after_again);
        if (early) continue;
        desk_.decision_retention = acceptor_->retention();
        STARLING_PROBE(name_looked_after);
        const Operation operation{next_id(), 0, FreeName{acceptor_->accepted(name)}, false, {}};
        change({0, name, operation, now.boot_time + looked_after_within}, now, out);  // I5
    }
}

void Registers::purge_ended(Moment now, Effects& out) {
    Purge message{desk_.boot, {}, desk_.electorate.epoch()};
    while (!desk_.ended.empty() && desk_.ended.begin()->first.first <= now.boot_time) {
        auto ended = desk_.ended.extract(desk_.ended.begin());
        const std::string& name = ended.key().second;
        const auto found = proposers_.find(name);
        if (found != proposers_.end()) found->second.proposer.give_up();
        message.names.push_back({name, ended.mapped()});
        if (message.names.size() < limits::list_entries) continue;
        out.send_all(desk_.electorate.seated(), message);
        message.names.clear();
    }
    if (!message.names.empty()) out.send_all(desk_.electorate.seated(), message);
}

template <class Message, class Handle>
VoteCounted Registers::with_proposer(const Message& message, Moment now, Handle handle) {
    const auto found = proposers_.find(message.name);
    if (found == proposers_.end()) return VoteCounted::stale;
    Proposer& proposer = found->second.proposer;
    const std::size_t before = proposer.waiting();
    const VoteCounted counted = handle(proposer, now);
    waiting_ -= before - proposer.waiting();
    rearm(message.name, proposer);
    return counted;
}

VoteCounted Registers::on_promise(const NodeId& from, const Promise& message, Moment now,
                                  Effects& out) {
    without_memory_.erase(from);
    return with_proposer(message, now, [&](Proposer& proposer, Moment at) {
        return proposer.on_promise(from, message, at, out);
    });
}

VoteCounted Registers::on_accepted(const NodeId& from, const Accepted& message, Moment now,
                                   Effects& out) {
    return with_proposer(message, now, [&](Proposer& proposer, Moment at) {
        return proposer.on_accepted(from, message, at, out);
    });
}

VoteCounted Registers::on_conflict(const NodeId& from, const Conflict& message, Moment now,
                                   Effects& out) {
    return with_proposer(message, now, [&](Proposer& proposer, Moment at) {
        return proposer.on_conflict(from, message, at, out);
    });
}

void Registers::read(Ticket ticket, const std::string& name, BootTime deadline, Moment now,
                     Effects& out) {
    read({ticket, name, std::min(deadline, now.boot_time + limits::operation_lifetime)}, now, out);
}

void Registers::read(Reading wanted, Moment now, Effects& out) {
    const bool missing = desk_.answering < needed();
    if (missing || readings_.size() >= limits::operations_waiting) {
        refuse({wanted.ticket(), wanted.name(), {}, wanted.deadline()},
               missing ? Reason::no_quorum : Reason::overloaded, out);
        return;
    }
    const std::uint64_t sequence = ++sequence_;
    auto& reading = readings_.try_emplace(sequence, std::move(wanted)).first->second;
    reading.ask(desk_, sequence, now, out);
    reading_timers_.set(sequence, reading.next_deadline());
}

VoteCounted Registers::on_read_ok(const NodeId& from, const ReadOk& message, Moment now,
                                  Effects& out) {
    without_memory_.erase(from);
    const auto found = readings_.find(message.sequence);
    const bool known = message.boot == desk_.boot && found != readings_.end() &&
                       found->second.name() == message.name;
    if (!known) return VoteCounted::stale;
    const VoteCounted counted = found->second.on_read_ok(from, message, desk_, now);
    if (counted == VoteCounted::counted) look_at(message.sequence, now, out);
    return counted;
}

void Registers::look_at(std::uint64_t sequence, Moment now, Effects& out) {
    Reading& reading = readings_.at(sequence);
    const Ticket ticket = reading.ticket();
    Identity identity{.waits = STARLING_MUTANT(500, reading.waits(), false)};
    switch (reading.state(desk_, now)) {
        case ReadState::asking:
            if (reading.asks_again(now)) {
                STARLING_PROBE(read_asked_again);
                reading.ask(desk_, sequence, now, out);
            }
            reading_timers_.set(sequence, reading.next_deadline());
            return;
        case ReadState::settled: {
            const Snapshot& shown = reading.shown();
            // A voter refuses all edits while it holds a newer policy than the agreed one.
            identity.rewrites = acceptor_ && reading.name() == plain_name(rules_key) &&
                                acceptor_->version(reading.name()) > shown.version;
            if (identity.rewrites || (identity.waits && shown.is_being_written())) break;
            end_read(sequence, {ticket,
                                Outcome::applied,
                                Reason::none,
                                shown.version,
                                shown,
                                {},
                                reading.unchanged()});
            return;
        }
        case ReadState::too_late: {
            STARLING_PROBE(read_too_late);
            const bool quorum = reading.heard() >= needed();
            const Reason reason = quorum ? Reason::deadline : Reason::no_quorum;
            end_read(sequence, {ticket, Outcome::not_applied, reason, 0, {}, {}});
            return;
        }
        case ReadState::contested:
            break;
    }
    STARLING_PROBE(read_contested);
    Request round{ticket, reading.name(), {{}, 0, identity, false}, reading.deadline()};
    readings_.erase(sequence);
    reading_timers_.set(sequence, std::nullopt);
    change(std::move(round), now, out);
}

void Registers::end_read(std::uint64_t sequence, Finished finished) {
    desk_.finished.push_back(std::move(finished));
    readings_.erase(sequence);
    reading_timers_.set(sequence, std::nullopt);
}

void Registers::on_tick(Moment now, Effects& out) {
    while (const auto name = proposer_timers_.take_due(now.boot_time)) {
        Proposer& proposer = proposers_.at(*name).proposer;
        const std::size_t before = proposer.waiting();
        proposer.on_tick(now, out);
        waiting_ -= before - proposer.waiting();
        if (STARLING_MUTANT(24, true, false)) rearm(*name, proposer);
    }
    while (const auto sequence = reading_timers_.take_due(now.boot_time))
        look_at(*sequence, now, out);
    while (const auto sequence = listing_timers_.take_due(now.boot_time)) {
        look_at_listing(*sequence, now, out);
    }
    purge_ended(now, out);
    look_after_names(now, out);
    seating_.on_tick(now, out);
    while (idle_.is_full() && now.boot_time >= values_needed_until_)
        acceptor_->leave_on_disk(idle_.take_idle());
}

std::optional<BootTime> Registers::next_deadline() const {
    const auto names = freeing_ ? freeing_->next_deadline() : std::nullopt;
    const auto ended =
        desk_.ended.empty() ? std::nullopt : std::optional(desk_.ended.begin()->first.first);
    const auto asked = earlier(reading_timers_.next(), listing_timers_.next());
    return earlier(earlier(earlier(names, ended), seating_.next_deadline()),
                   earlier(proposer_timers_.next(), asked));
}

std::vector<Finished> Registers::take_finished() {
    std::erase_if(desk_.finished, [&](Finished& each) {  // I5
        if (Seating::is_own(each.ticket)) seating_.on_finished(std::move(each));
        return each.ticket == 0 || Seating::is_own(each.ticket);
    });
    return std::exchange(desk_.finished, {});
}

}  // namespace starling::quorum
