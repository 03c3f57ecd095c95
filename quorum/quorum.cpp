#include "quorum/quorum.hpp"

#include "quorum/names.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
namespace {

Verdict verdict_of(RequestVerdict verdict) {
    switch (verdict) {
        case RequestVerdict::handled:
            return Verdict::handled;
        case RequestVerdict::not_a_voter:
            return Verdict::not_a_voter;
        case RequestVerdict::outdated:
            return Verdict::stale;
    }
    return Verdict::handled;
}

Verdict verdict_of(VoteCounted counted) {
    switch (counted) {
        case VoteCounted::counted:
            return Verdict::handled;
        case VoteCounted::repeated:
            return Verdict::repeated;
        case VoteCounted::stale:
            return Verdict::stale;
        case VoteCounted::unknown_voter:
            return Verdict::unknown_voter;
        case VoteCounted::impossible:
            return Verdict::impossible;
    }
    return Verdict::handled;
}

// A client's operation: a numbered stream has taken the answers to everything lower.
Operation operation_of(Change change, const std::optional<Receipt>& name, bool retried,
                       OpId own_id) {
    Operation operation{std::move(own_id), 0, std::move(change), retried};
    if (name) {
        operation.id = name->id;
        if (is_client_stream(operation.id.stream)) {
            operation.done_below = operation.id.seq;
        } else {
            operation.retried = true;  // a node made this name, and gave it out
            operation.tried_after = name->after;
        }
    }
    return operation;
}

std::string name_for(Holding holding, const std::string& name) {
    switch (holding) {
        case Holding::value:
            return plain_name(name);
        case Holding::lease:
            return lease_name(name);
        case Holding::decision:
            return decision_name(name);
    }
    return plain_name(name);
}

}  // namespace

Quorum::Quorum(Setup setup, const RecordSource& records, Moment now, Effects& out)
    : registers_(setup, records, now, out),
      homes_(registers_, tickets_, setup.self.node, setup.boot),
      leases_({registers_, tickets_, ended_, setup.self.node, setup.boot}),
      decisions_({registers_, tickets_, ended_, setup.self.node, setup.boot}, records, now) {}

void Quorum::read(const Caller& caller, Moment now, Effects& out) {
    ask(caller, Question::read, now, out);
}

void Quorum::look(const Caller& caller, Moment now, Effects& out) {
    ask(caller, Question::look, now, out);
}

void Quorum::ask(const Caller& caller, Question question, Moment now, Effects& out) {
    if (!is_name(caller.name)) return refuse(caller, question, Reason::bad_name);
    const Ticket ticket = tickets_.next(Part::registers);
    plain_.emplace(ticket, Plain{question, caller.call});
    const BootTime deadline = std::min(caller.deadline, now.boot_time + limits::operation_lifetime);
    registers_.read({ticket, plain_name(caller.name), deadline, question != Question::transact},
                    now, out);
    route(now, out);
}

void Quorum::list(const Caller& caller, const ListRequest& request, Moment now, Effects& out) {
    const bool is_short =
        caller.name.size() <= limits::key_bytes && request.after.size() <= limits::key_bytes;
    if (!is_short) return refuse(caller, Question::list, Reason::bad_name);
    NamesWanted wanted{name_for(request.holding, caller.name), {}, request.most, request.all};
    if (!request.after.empty()) wanted.after = name_for(request.holding, request.after);
    wanted.most = std::clamp<std::uint64_t>(wanted.most, 1, limits::list_entries);
    const Ticket ticket = tickets_.next(Part::registers);
    plain_.emplace(ticket, Plain{Question::list, caller.call});
    registers_.list(ticket, std::move(wanted), caller.deadline, now, out);
    route(now, out);
}

void Quorum::cas(const Caller& caller, CasRequest request, Moment now, Effects& out) {
    if (!is_name(caller.name)) return refuse(caller, Question::cas, Reason::bad_name);
    if (request.value && request.value->size() > limits::encoded_value_bytes) {
        return refuse(caller, Question::cas, Reason::too_large);
    }
    change(caller, Question::cas,
           operation_of(Put{request.expected, std::move(request.value)}, request.operation,
                        request.retried, registers_.next_id()),
           now, out);
}

void Quorum::edit(const Caller& caller, EditRequest request, Moment now, Effects& out) {
    if (!is_name(caller.name)) return refuse(caller, Question::edit, Reason::bad_name);
    const Ticket ticket = tickets_.next(Part::registers);
    plain_.emplace(ticket, Plain{Question::edit, caller.call});
    homes_.edit({ticket, plain_name(caller.name),
                 operation_of(std::move(request.edit), request.operation, request.retried,
                              registers_.next_id()),
                 caller.deadline},
                now, out);
    route(now, out);
}

void Quorum::transact(const Caller& caller, Change change, Moment now, Effects& out) {
    if (std::holds_alternative<Identity>(change)) return ask(caller, Question::transact, now, out);
    Operation operation{registers_.next_id(), 0, std::move(change)};
    if (intent_edit_of(operation.change) == nullptr) {
        return this->change(caller, Question::transact, std::move(operation), now, out);
    }
    const Ticket ticket = tickets_.next(Part::registers);
    plain_.emplace(ticket, Plain{Question::transact, caller.call});
    homes_.edit({ticket, plain_name(caller.name), std::move(operation), caller.deadline}, now, out);
    route(now, out);
}

void Quorum::settle(const Caller& caller, const Receipt& receipt, Moment now, Effects& out) {
    if (!is_name(caller.name)) return refuse(caller, Question::settle, Reason::bad_name);
    change(caller, Question::settle, {registers_.next_id(), 0, Settle{receipt}, false}, now, out);
}

void Quorum::change(const Caller& caller, Question question, Operation operation, Moment now,
                    Effects& out) {
    const Ticket ticket = tickets_.next(Part::registers);
    plain_.emplace(ticket, Plain{question, caller.call});
    registers_.change({ticket, plain_name(caller.name), std::move(operation), caller.deadline}, now,
                      out);
    route(now, out);
}

void Quorum::refuse(const Caller& caller, Question question, Reason reason) {
    tray_of(question).push_back(refused(caller.call, question, reason));
}

void Quorum::acquire(const Caller& caller, const AcquireRequest& request, Moment now,
                     Effects& out) {
    leases_.acquire(caller, request, now, out);
    route(now, out);
}

void Quorum::renew(const Caller& caller, std::uint64_t fence, std::optional<Duration> term,
                   Moment now, Effects& out) {
    leases_.renew(caller, fence, term, now, out);
    route(now, out);
}

void Quorum::release(const Caller& caller, std::uint64_t fence, Moment now, Effects& out) {
    leases_.release(caller, fence, now, out);
    route(now, out);
}

void Quorum::renew(const Caller& caller, const SessionId& session, Moment now, Effects& out) {
    leases_.renew(caller, session, now, out);
    route(now, out);
}

void Quorum::release(const Caller& caller, const SessionId& session, Moment now, Effects& out) {
    leases_.release(caller, session, now, out);
    route(now, out);
}

void Quorum::take_over(const Caller& caller, std::uint64_t fence, std::optional<Duration> term,
                       Moment now, Effects& out) {
    leases_.take_over(caller, fence, term, now, out);
    route(now, out);
}

void Quorum::release_anywhere(const Caller& caller, std::uint64_t fence, Moment now, Effects& out) {
    leases_.release_anywhere(caller, fence, now, out);
    route(now, out);
}

void Quorum::show_lease(const Caller& caller, Moment now, Effects& out) {
    leases_.show(caller, now, out);
    route(now, out);
}

void Quorum::propose(const Caller& caller, Decision decision, Moment now, Effects& out) {
    decisions_.propose(caller, std::move(decision), now, out);
    route(now, out);
}

void Quorum::vote(const Caller& caller, const Vote& vote, Moment now, Effects& out,
                  DecisionState seen) {
    decisions_.vote(caller, vote, now, out, seen);
    route(now, out);
}

void Quorum::show_decision(const Caller& caller, bool wait, Moment now, Effects& out) {
    decisions_.show(caller, wait, now, out);
    route(now, out);
}

void Quorum::on_call_ended(CallId call) {
    std::erase_if(plain_, [&](const auto& each) { return each.second.call == call; });
    leases_.on_call_ended(call);
    decisions_.on_call_ended(call);
}

Verdict Quorum::on_prepare(const NodeId& from, const Prepare& message, Moment now, Effects& out) {
    queues_.before_prepare(from, message.name, now.boot_time, out);
    return after(verdict_of(registers_.on_prepare(from, message, now, out)), now, out);
}

Verdict Quorum::on_promise(const NodeId& from, const Promise& message, Moment now, Effects& out) {
    return after(verdict_of(registers_.on_promise(from, message, now, out)), now, out);
}

Verdict Quorum::on_accept(const NodeId& from, const Accept& message, Moment now, Effects& out) {
    const RequestVerdict verdict = registers_.on_accept(from, message, now, out);
    queues_.after_accept(from, message.name, now.boot_time, out);
    return after(verdict_of(verdict), now, out);
}

Verdict Quorum::on_accepted(const NodeId& from, const Accepted& message, Moment now, Effects& out) {
    return after(verdict_of(registers_.on_accepted(from, message, now, out)), now, out);
}

Verdict Quorum::on_conflict(const NodeId& from, const Conflict& message, Moment now, Effects& out) {
    if (message.refusal == Refusal::busy) leases_.on_rival(message.name, now);
    return after(verdict_of(registers_.on_conflict(from, message, now, out)), now, out);
}

Verdict Quorum::on_purge(const NodeId& from, const Purge& message, Moment now, Effects& out) {
    return after(verdict_of(registers_.on_purge(from, message, now, out)), now, out);
}

Verdict Quorum::on_read(const NodeId& from, const Read& message, Moment now, Effects& out) {
    return after(verdict_of(registers_.on_read(from, message, now, out)), now, out);
}

Verdict Quorum::on_read_ok(const NodeId& from, const ReadOk& message, Moment now, Effects& out) {
    return after(verdict_of(registers_.on_read_ok(from, message, now, out)), now, out);
}

Verdict Quorum::on_names_asked(const NodeId& from, const NamesAsked& message, Moment now,
                               Effects& out) {
    return after(verdict_of(registers_.on_names_asked(from, message, now, out)), now, out);
}

Verdict Quorum::on_names_told(const NodeId& from, const NamesTold& message, Moment now,
                              Effects& out) {
    return after(verdict_of(registers_.on_names_told(from, message, now, out)), now, out);
}

Verdict Quorum::on_electorate(const NodeId& from, const ElectorateNews& message, Moment now,
                              Effects& out) {
    return after(verdict_of(registers_.on_electorate(from, message, now, out)), now, out);
}

Verdict Quorum::on_compare(const NodeId& from, const Compare& message, Moment now, Effects& out) {
    return after(verdict_of(registers_.on_compare(from, message, now, out)), now, out);
}

Verdict Quorum::on_compared(const NodeId& from, const Compared& message, Moment now, Effects& out) {
    return after(verdict_of(registers_.on_compared(from, message, now, out)), now, out);
}

Verdict Quorum::on_seats(const NodeId& from, const Seats& message, Moment now, Effects& out) {
    return after(verdict_of(registers_.on_seats(from, message, now, out)), now, out);
}

Verdict Quorum::on_edit_asked(const NodeId& from, const EditAsked& message, Moment now,
                              Effects& out) {
    homes_.on_edit_asked(from, message, now, out);
    return after(Verdict::handled, now, out);
}

Verdict Quorum::on_edit_ended(const NodeId& from, const EditEnded& message, Moment now,
                              Effects& out) {
    if (const auto ended = homes_.on_edit_ended(from, message, now, out)) end_plain(*ended);
    return after(Verdict::handled, now, out);
}

Verdict Quorum::on_decision_opened(const NodeId&, const DecisionOpened& message, Moment now,
                                   Effects& out) {
    const NoticeVerdict verdict = decisions_.on_decision_opened(message, now, out);
    if (verdict == NoticeVerdict::overloaded) return Verdict::overloaded;
    decisions_.on_tick(now, out);
    return after(Verdict::handled, now, out);
}

Verdict Quorum::on_lease_wanted(const NodeId& from, const LeaseWanted& message, Moment now,
                                Effects& out) {
    queues_.on_wanted(from, message, now.boot_time, out);
    return Verdict::handled;
}

Verdict Quorum::on_lease_queue(const NodeId& from, const LeaseQueue& message, Moment now,
                               Effects& out) {
    leases_.on_queue(from, message, now);
    leases_.on_tick(now, out);
    return after(Verdict::handled, now, out);
}

Verdict Quorum::after(Verdict verdict, Moment now, Effects& out) {
    route(now, out);
    return verdict;
}

// Hands every finished ticket to the part that asked; that may ask for more.
void Quorum::route(Moment now, Effects& out) {
    for (auto finished = registers_.take_finished(); !finished.empty();
         finished = registers_.take_finished()) {
        for (const Finished& each : finished) {
            switch (Tickets::part_of(each.ticket)) {
                case Part::registers:
                    end_plain(each);
                    break;
                case Part::leases:
                    leases_.on_finished(each, now, out);
                    break;
                case Part::decisions:
                    decisions_.on_finished(each, now, out);
                    break;
                case Part::homes:
                    homes_.on_finished(each, out);
                    break;
            }
        }
    }
}

void Quorum::end_plain(const Finished& finished) {
    const auto found = plain_.extract(finished.ticket);
    if (!found) return;
    const auto& [question, call] = found.mapped();
    tray_of(question).push_back(ended_of(call, question, finished));
}

void Quorum::on_tick(Moment now, Effects& out) {
    registers_.on_tick(now, out);
    homes_.on_tick(now, out);
    leases_.on_tick(now, out);
    decisions_.on_tick(now, out);
    route(now, out);
}

std::optional<BootTime> Quorum::next_deadline() const {
    return earlier(earlier(registers_.next_deadline(), homes_.next_deadline()),
                   earlier(leases_.next_deadline(), decisions_.next_deadline()));
}

std::vector<CallEnded> Quorum::take_ended() {
    return std::exchange(ended_, {});
}

std::vector<CallEnded> Quorum::take_edits() {
    return std::exchange(edits_, {});
}

std::vector<CallEnded>& Quorum::tray_of(Question question) {
    if (question == Question::transact) return transacts_;
    return question == Question::edit || question == Question::look ? edits_ : ended_;
}

std::uint64_t Quorum::accepted_version(std::string_view name) const {
    const Acceptor* acceptor = registers_.acceptor();
    return acceptor == nullptr ? 0 : acceptor->version(plain_name(name));
}

}  // namespace starling::quorum
