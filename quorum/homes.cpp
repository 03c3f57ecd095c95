#include "quorum/homes.hpp"

#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"
#include "quorum/messages.hpp"
#include "quorum/names.hpp"
#include "quorum/turns.hpp"

#include <algorithm>
#include <utility>

namespace starling::quorum {
namespace {

using namespace std::chrono_literals;

constexpr Duration silent_for = 2s;
constexpr std::size_t act_text = 1024;  // names and ids of acts and agents

// A decoded number of an enumeration that ends with `last`.
template <class E>
E one_of(Reader& in, E last) {
    return static_cast<E>(in.uint(static_cast<std::uint64_t>(last)));
}

void encode_edit(Writer& out, const Edit& edit) {
    const std::size_t plain_fields = edit.reclaims ? 11 : edit.waited == Duration{} ? 9 : 10;
    const std::size_t fields = !edit.marks.empty() ? 13 : edit.transaction ? 12 : plain_fields;
    out.list(fields);
    edit.expected ? out.uint(*edit.expected) : out.nil();
    out.text(edit.condition);
    out.boolean(edit.merges);
    edit.next ? out.bytes(edit.next->bytes()) : out.nil();
    out.uint(static_cast<std::uint64_t>(edit.step));
    out.text(edit.act);
    out.uint(edit.began_ms);
    out.text(edit.key);
    out.text(edit.agent);
    if (fields > 9) out.duration(edit.waited);
    if (fields > 10) out.boolean(edit.reclaims);
    if (fields > 11) edit.transaction ? edit.transaction->encode(out) : out.nil();
    if (fields > 12) write_field(out, edit.marks);
}

bool decode_edit(Reader& in, Edit& edit) {
    if (in.shape() == Shape::uint) {
        edit.expected = in.uint();
    } else {
        in.nil();
    }
    edit.condition = in.text(limits::encoded_value_bytes);
    edit.merges = in.boolean();
    if (in.shape() == Shape::nil) {
        in.nil();
    } else {
        edit.next = Record::from(in.bytes(limits::encoded_value_bytes));
        if (!edit.next) in.fail();
    }
    edit.step = one_of(in, ActStep::fail);
    edit.act = in.text(act_text);
    edit.began_ms = in.uint();
    edit.key = in.text(limits::key_bytes);
    edit.agent = in.text(act_text);
    if (in.remaining() > 0) edit.waited = in.duration();
    if (in.remaining() > 0) edit.reclaims = in.boolean();
    if (in.remaining() > 0 && in.shape() == Shape::nil) {
        in.nil();
    } else if (in.remaining() > 0) {
        read_field(in, edit.transaction.emplace());
    }
    if (in.remaining() > 0) read_field(in, edit.marks);
    if (edit.marks.size() > act_marks_max) in.fail();
    if (edit.transaction && edit.transaction->batch.size() > limits::position_bytes) in.fail();
    return in.ok();
}

// Nothing came of it there, and another proposer may have more luck.
bool may_end_otherwise(const EditEnded& ended) {
    return ended.outcome == Outcome::unknown || ended.reason == Reason::no_quorum ||
           ended.reason == Reason::deadline || ended.reason == Reason::overloaded;
}

}  // namespace

void EditAsked::encode(Writer& out) const {
    out.list(operation.tried_after ? 10 : 9);
    out.bytes(view_of(name));
    out.ordinal(boot);
    out.uint(ticket);
    out.duration(remaining);
    out.bytes(view_of(operation.id.stream));
    out.uint(operation.id.seq);
    out.uint(operation.done_below);
    out.boolean(operation.retried);
    encode_edit(out, std::get<Edit>(operation.change));
    if (operation.tried_after) out.uint(*operation.tried_after);
}

bool EditAsked::decode(Reader& in, EditAsked& message) {
    message.name = text_of(in.bytes(register_name_bytes));
    message.boot = in.ordinal<Boot>();
    message.ticket = in.uint();
    message.remaining = in.duration();
    Operation& operation = message.operation;
    operation.id.stream = text_of(in.bytes(limits::operation_stream_bytes));
    operation.id.seq = in.uint();
    operation.done_below = in.uint();
    operation.retried = in.boolean();
    Reader edit = in.list();
    if (!decode_edit(edit, operation.change.emplace<Edit>())) in.fail();
    if (in.remaining() > 0) operation.tried_after = in.uint(limits::round_max);
    if (message.name.empty() || operation.id.stream.empty()) in.fail();
    if (message.remaining < Duration{}) in.fail();
    return in.ok();
}

void EditEnded::encode(Writer& out) const {
    out.list(7);
    out.ordinal(boot);
    out.uint(ticket);
    out.uint(static_cast<std::uint64_t>(outcome));
    out.uint(static_cast<std::uint64_t>(reason));
    out.uint(version);
    State{snapshot, {}, {}}.encode(out);
    out.uint(after);
}

bool EditEnded::decode(Reader& in, EditEnded& message) {
    message.boot = in.ordinal<Boot>();
    message.ticket = in.uint();
    message.outcome = one_of(in, Outcome::unknown);
    message.reason = one_of(in, Reason::broken_contract);
    message.version = in.uint(limits::round_max);
    State state;
    Reader shown = in.list();
    if (!State::decode(shown, state)) return false;
    message.snapshot = std::move(state.snapshot);
    message.after = in.uint(limits::round_max);
    return in.ok();
}

void Homes::edit(Request request, Moment now, Effects& out) {
    request.deadline = std::min(request.deadline, now.boot_time + limits::operation_lifetime);
    const bool is_full = sent_.size() >= limits::operations_waiting;
    const auto home = is_full || !registers_.is_contended(request.name, now.boot_time)  // I5
                          ? std::nullopt
                          : home_of(request.name, now.boot_time);
    if (!home) return registers_.change(std::move(request), now, out);
    STARLING_PROBE(edit_sent_home);
    Operation& operation = request.operation;
    registers_.note_away(request.name, operation.id);
    if (operation.id.stream == registers_.stream()) {
        operation.done_below = registers_.own_done_below(request.name);
    }
    const Duration remaining = std::max(request.deadline - now.boot_time, Duration{});
    out.send(*home, EditAsked{request.name, boot_, request.ticket, operation, remaining});
    const Ticket ticket = request.ticket;
    const Duration held = waited_of(operation) > Duration{} ? Turns::held_max : Duration{};
    const BootTime until = now.boot_time + registers_.patience() + held;
    sent_.emplace(ticket, Sent{*home, std::move(request), until});
}

// The same at every node that sees the same voters alive.
std::optional<NodeId> Homes::home_of(const std::string& name, BootTime now) {
    std::erase_if(silent_, [&](const auto& each) { return each.second <= now; });
    std::optional<NodeId> home;
    std::uint64_t highest = 0;
    for (const NodeId& voter : registers_.voter_nodes()) {
        if (!registers_.is_reachable(voter) || silent_.contains(voter)) continue;
        const std::uint64_t weight =
            Hasher("starling/v1/home").add(name).add(voter.view()).finish64();
        if (home && weight <= highest) continue;
        home = voter;
        highest = weight;
    }
    return home == self_ ? std::nullopt : home;
}

void Homes::on_edit_asked(const NodeId& from, const EditAsked& message, Moment now, Effects& out) {
    const Ticket ticket = tickets_.next(Part::homes);
    Operation operation = message.operation;
    Edit& edit = std::get<Edit>(operation.change);
    guests_.emplace(
        ticket, Guest{from, message.boot, message.ticket, std::string(called_name(message.name)),
                      edit.reclaims, edit.transaction.has_value()});
    edit.node = from;
    edit.rules = rules_;
    registers_.change(
        {ticket, message.name, std::move(operation), now.boot_time + message.remaining}, now, out);
}

void Homes::on_finished(const Finished& finished, Effects& out) {
    const auto guest = guests_.extract(finished.ticket);
    if (!guest) return;
    const auto& [from, boot, ticket, name, reclaims, is_intent] = guest.mapped();
    if (finished.outcome == Outcome::applied && !is_intent) {
        agreed_.push_back({name, finished.snapshot, from, reclaims});
    }
    out.send(from, EditEnded{boot, ticket, finished.outcome, finished.reason, finished.version,
                             finished.snapshot, finished.receipt.after});
}

std::optional<Finished> Homes::on_edit_ended(const NodeId& from, const EditEnded& message,
                                             Moment now, Effects& out) {
    const auto found = sent_.find(message.ticket);
    if (message.boot != boot_ || found == sent_.end() || found->second.home != from) {
        return std::nullopt;
    }
    if (may_end_otherwise(message)) {
        take_back(message.ticket, now, out);
        return std::nullopt;
    }
    const Request& request = found->second.request;
    registers_.note_back(request.name, request.operation.id);
    // Its retry must go to the same home.
    if (message.reason == Reason::version_mismatch || message.reason == Reason::held) {
        registers_.note_contended(request.name, now.boot_time);
    }
    const OpId id = request.operation.id;
    sent_.erase(found);
    Finished finished{message.ticket,  message.outcome,  message.reason,
                      message.version, message.snapshot, {id, message.after}};
    finished.is_elsewhere = true;
    return finished;
}

// I1, I4
void Homes::take_back(Ticket ticket, Moment now, Effects& out) {
    STARLING_PROBE(edit_taken_back);
    Request request = std::move(sent_.extract(ticket).mapped().request);
    registers_.note_back(request.name, request.operation.id);
    request.operation.retried = true;
    if (STARLING_MUTANT(164, false, true)) request.operation.id = registers_.next_id();
    registers_.change(std::move(request), now, out);
}

void Homes::on_tick(Moment now, Effects& out) {
    std::vector<Ticket> late;
    for (const auto& [ticket, sent] : sent_) {
        const bool is_silent = now.boot_time >= sent.until;
        if (!is_silent && registers_.is_reachable(sent.home)) continue;
        if (is_silent) silent_[sent.home] = now.boot_time + silent_for;
        late.push_back(ticket);
    }
    for (const Ticket ticket : late) take_back(ticket, now, out);
}

std::optional<BootTime> Homes::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [ticket, sent] : sent_) next = earlier(next, sent.until);
    return next;
}

}  // namespace starling::quorum
