#include "node/core/step_request.hpp"

#include "auction/task/epoch.hpp"
#include "base/merge_patch.hpp"
#include "node/core/serving.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/state/expiry.hpp"
#include "node/services/state/state_operations.hpp"
#include "node/services/state/state_values.hpp"
#include "node/services/steps/wait_probes.hpp"

namespace starling::node {
namespace {

constexpr std::size_t step_vote_digits = 16;
constexpr std::string_view absent_condition = ". == null";

bool is_refused_reservation(Decoder& decoder, ByteView body) {
    const auto outcome = answer_from<ReserveOutcome>(decoder, body);
    return outcome && outcome->refusal;
}

// The voters close a vote whose id names a life of a task when that life ends.
std::string vote_id_in_step(const StepContext& step, const std::string& derived) {
    return question_prefix_of({step.task, step.round / auction::Epoch::rounds_of_life}) +
           derived.substr(derived.size() - step_vote_digits);
}

template <class Answer>
Bytes response_of(Answer answer) {
    return encoded(Ok{std::move(answer)});
}

// Only a result makes the task needless. A task that has failed starts over in a retry.
std::optional<Bytes> kept_of_offer(Decoder& decoder, ByteView response) {
    auto task = answer_from<TaskInfo>(decoder, response);
    if (task && task->state == TaskState::dead) return std::nullopt;
    if (!task || task->state != TaskState::done || !task->result) return Bytes();
    task->discarded_steps = 0;
    return response_of(std::move(*task));
}

// In a receipt, each value follows its key, because an edit may reorder the keys. The response to a
// repeated id belongs to other values than those of this request.
OnceCall::Keep keeping_values(const WriteAsk& ask, std::vector<Value> values) {
    std::vector<Value> named;
    for (const WriteStep& step : ask.steps) {
        if (values.empty() || step.action == WriteAction::publish) continue;
        Value& value = values.at(named.size() / 2);
        named.emplace_back(step.key);
        named.push_back(std::move(value));
    }
    return [named = std::move(named)](Decoder& decoder, ByteView response) {
        auto written = answer_from<Written>(decoder, response);
        if (!written) return std::optional(Bytes());
        if (written->sequence == 0) written->values = named;
        return std::optional(response_of(std::move(*written)));
    };
}

Value current_strict_value(const Serving& request, const std::string& key) {
    const auto views = request.parts.store.read(key, request.turn.out);
    const auto copy = std::ranges::find(views, crdt::Type::agreed, &crdt::View::type);
    return copy == views.end() ? Value() : entry_of(*copy, request.turn.now.mesh_time()).value();
}

// A key of a transaction that the receipt lacks gets its current value.
Written with_values_of(const Serving& request, const WriteAsk& ask, Written written) {
    const std::vector<Value> named = std::exchange(written.values, {});
    const bool is_derived = std::ranges::any_of(ask.steps, &WriteStep::derived);
    if (!is_derived || written.sequence != 0) return written;
    for (const WriteStep& step : ask.steps) {
        if (step.action == WriteAction::publish) continue;
        std::size_t place = 0;
        while (place + 1 < named.size() && named[place] != Value(step.key)) place += 2;
        if (place + 1 < named.size()) {
            written.values.push_back(named[place + 1]);
        } else if (ask.is_transaction) {
            written.values.push_back(current_strict_value(request, step.key));
        }
    }
    if (encoded(Ok{written}).size() > limits::page_bytes) written.values.clear();
    return written;
}

// The steps of a computed transaction differ between executions, and its probe has no events.
OnceCall once_call_of(const WriteAsk& ask, bool is_computed) {
    OnceCall once;
    for (const WriteStep& each : ask.steps) {
        const bool is_event = each.action == WriteAction::publish;
        if (!is_computed) once.shape |= std::uint64_t{1} << static_cast<unsigned>(each.action);
        if (once.label.empty() && !(is_event && is_computed)) {
            once.label = is_event             ? "event '"
                         : ask.is_transaction ? "transaction on '"
                                              : "write of '";
            once.label += cut_label(each.key) + "'";
        }
        once.is_probe = once.is_probe || each.condition == impossible_condition;
        if (!is_event) {
            once.keys.push_back(touched(Touched::key, each.key));
            continue;
        }
        const Bytes about = value_bytes(Value::List{each.value["source"], each.value["subject"]});
        (is_computed ? once.further : once.keys)
            .push_back(short_hash(about, touched(Touched::event, each.key)));
    }
    return once;
}

// A check changes nothing, so its key is no target, and the step cannot have made it false.
OnceCall overwrite_of(const WriteAsk& ask, const Policy& policy, WallTime now) {
    OnceCall once = once_call_of(ask, false);
    once.kind = ReceiptKind::overwrite;
    once.keys.clear();
    std::vector<WriteGuard> checks;
    for (const WriteStep& step : ask.steps) {
        const std::uint64_t key = touched(Touched::key, step.key);
        std::vector<WriteGuard>& guards = step.only_checks ? checks : once.guards;
        if (step.condition) guards.push_back({key, *step.condition});
        if (step.if_version) {
            guards.push_back({key, std::string(step.if_version->empty() ? absent_condition : "")});
            once.versions = short_hash(view_of(*step.if_version), once.versions + key) | 1U;
        }
        if (step.only_checks) continue;
        once.keys.push_back(key);
        const std::uint64_t deadline = deadline_of(step, policy, now);
        if (deadline != 0 && (once.expires_ms == 0 || deadline < once.expires_ms))
            once.expires_ms = deadline;
    }
    if (once.guards.empty()) once.guards = std::move(checks);
    // Until its value expires, a conditional overwrite that is made anew would refuse itself.
    if (once.guards.empty() && once.expires_ms != 0) once.expires_ms = 1;
    return once;
}

Value value_left_by(const Serving& request, const WriteAsk& ask, std::uint64_t key) {
    std::optional<Value> value;
    for (const WriteStep& step : ask.steps) {
        if (step.only_checks || touched(Touched::key, step.key) != key) continue;
        if (step.action == WriteAction::patch) {
            value = merged(value ? *value : value_here(request, step.key), step.value);
        } else {
            value = step.action == WriteAction::erase ? Value() : step.value;
        }
    }
    return value.value_or(Value());
}

// A refused change is a successful response. The request has the value.
std::optional<Bytes> kept_of_register(Decoder& decoder, ByteView response) {
    auto state = answer_from<RegisterState>(decoder, response);
    if (!state || state->outcome == RegisterOutcome::unknown) return Bytes();
    if (!state->won()) return std::nullopt;
    state->value.reset();
    return response_of(std::move(*state));
}

}  // namespace

StepRequest::StepRequest(const Serving& request, const StepContext& step)
    : request_(request), ids_(request.parts.step_ids), step_(step) {}

template <class... Fields>
void StepRequest::add_arguments(const Fields&... fields) {
    Bytes bytes;
    Writer out(bytes);
    out.list(sizeof...(fields));
    (write_field(out, fields), ...);
    arguments_.add(ByteView(bytes));
}

bool StepRequest::fill(std::string& id, Call kind, StepIds::IsRefusal is_refusal) {
    if (!id.empty() && !is_provisional_id(id)) return false;  // I2
    arguments_.add(kind.number).add(id.empty() ? id : id.substr(provisional_id_bytes));
    const auto hash = ids_.derive(request_.call, step_, arguments_.finish64(), id, is_refusal);
    if (hash) id = derived_id(*hash);
    return hash.has_value();
}

template <class Ask>
bool StepRequest::fill_once(std::string& id, OnceCall once) {
    const auto arguments_with = [&](std::string_view end_of_id) {
        return Hasher(arguments_).add(Ask::call.number).add(end_of_id).finish64();
    };
    const bool is_provisional = is_provisional_id(id);
    once.is_chosen = !id.empty() && !is_provisional;
    once.arguments = arguments_with(is_provisional ? id.substr(provisional_id_bytes) : "");
    if (is_provisional && !step_.after.empty()) once.after = arguments_with(step_.after);
    once.shape = short_hash({}, once.shape << 16U | Ask::call.number);
    const bool is_filled = fill(id, Ask::call);
    if (is_filled || once.is_chosen) once.id = id;
    once_ = std::move(once);
    id_ = &id;
    answer_ = [](const Serving& request, const ReceiptVerdict& done) {
        request.turn.out.answer(request.call, Ok{done.answer<typename Ask::Answer>()});
    };
    return is_filled;
}

template <class Ask>
void StepRequest::fill_overwrite(std::string& id, OnceCall once, const Hasher& matched) {
    fill_once<Ask>(id, std::move(once));
    once_->arguments = Hasher(matched).add(Ask::call.number).finish64();
}

StepRequest::Fate StepRequest::consult_receipts() {
    if (!once_) return to_serve;
    if (derived_ != nullptr)
        once_->keep = keeping_values(*derived_, values_after(request_, *derived_));
    const ReceiptVerdict recalled =
        ids_.receipts().recall(request_.call, step_, std::move(*once_), request_.turn);
    if (recalled.is_held) {
        if (on_held_) on_held_();
        return held;
    }
    if (recalled.refusal) {
        refuse_with(request_, *recalled.refusal);
    } else if (recalled.is_done) {
        answer_(request_, recalled);
    } else {
        if (!recalled.id.empty()) *id_ = recalled.id;
        if (offer_ == nullptr || !recalled.was_made) return to_serve;
        adopt_cause(*offer_, request_.turn);
        offer_again(request_, *offer_);
    }
    return answered;
}

void StepRequest::identify_overwrite(WriteAsk& ask) {
    const Hasher steps = arguments_;
    std::string& id = ask.options.id;
    const bool is_derived = id.empty() || is_provisional_id(id);
    if (is_derived) add_arguments(ask.options.reason, step_.failures);
    OnceCall once = overwrite_of(ask, request_.parts.rules.policy(), request_.turn.now.mesh_time());
    if (once.keys.empty()) return static_cast<void>(fill(id, WriteAsk::call));
    once.leaves = [this, &ask](std::uint64_t key) { return value_left_by(request_, ask, key); };
    fill_overwrite<WriteAsk>(id, std::move(once),
                             Hasher(steps).add(is_derived ? ask.options.reason : std::string()));
}

// The expected version is no argument, because the write of an earlier execution has changed it.
void StepRequest::identify(WriteAsk& ask) {
    // A transaction whose steps were computed may do something else to its keys in each execution.
    const bool is_computed =
        ask.is_transaction && std::ranges::any_of(ask.steps, &WriteStep::derived);
    bool accumulates = is_computed;
    for (const WriteStep& each : ask.steps) {
        if (is_computed) {
            if (each.action != WriteAction::publish) add_arguments(each.key);
            continue;
        }
        if (!each.act.empty() || each.key.starts_with(reserved_prefix)) return;
        add_arguments(each.key, each.action, each.ttl, each.derived);
        if (!each.derived) add_arguments(each.value, each.type, each.amount, each.condition);
        accumulates = accumulates || each.derived || each.action == WriteAction::add ||
                      each.action == WriteAction::publish;
    }
    on_held_ = [this, &ask] {
        const auto refuse = [&book = ids_.receipts(), call = request_.call](const Error& error,
                                                                            const Turn& turn) {
            if (book.drop_hold(call)) turn.out.answer(call, Failed{error});
        };
        const WriteStep& step = ask.steps.front();
        // The clients of updates and transactions need the details of their own conflicts.
        const bool is_plain = ask.steps.size() == 1 && !step.derived && !ask.is_transaction;
        if (is_plain && (step.if_version || step.condition)) if_refused(request_, step, refuse);
    };
    if (!accumulates) return identify_overwrite(ask);
    std::string& id = ask.options.id;
    if (id.empty() || is_provisional_id(id)) add_arguments(ask.options.reason, std::uint64_t{0});
    fill_once<WriteAsk>(id, once_call_of(ask, is_computed));
    // A chosen id also stands for an event of the type with another subject.
    for (const WriteStep& each : ask.steps) {
        if (once_->is_chosen && !is_computed && each.action == WriteAction::publish)
            once_->further.push_back(touched(Touched::event, each.key));
    }
    if (std::ranges::any_of(ask.steps, &WriteStep::derived)) derived_ = &ask;
    answer_ = [&ask](const Serving& request, const ReceiptVerdict& done) {
        request.turn.out.answer(request.call,
                                Ok{with_values_of(request, ask, done.answer<Written>())});
    };
}

void StepRequest::identify(MailSendAsk& ask) {
    Letter& letter = ask.letter;
    add_arguments(letter.to, letter.data, letter.reply_to);
    std::string& id = letter.id.empty() ? ask.options.id : letter.id;
    fill_once<MailSendAsk>(id, {.keys = {touched(Touched::mailbox, letter.to)},
                                .label = "message to '" + cut_label(letter.to) + "'"});
    answer_ = [id](const Serving& request, const ReceiptVerdict& done) {
        request.turn.out.answer(request.call, Ok{done.answer(Published{id, 1, {}})});
    };
}

void StepRequest::identify(MarkAddAsk& ask) {
    add_arguments(ask.key, ask.amount, ask.options.half_life);
    fill_once<MarkAddAsk>(ask.options.id, {.keys = {touched(Touched::mark, ask.key)},
                                           .label = "mark on '" + cut_label(ask.key) + "'"});
}

void StepRequest::identify(TaskOfferAsk& ask) {
    TaskOffer& task = ask.task;
    add_arguments(task.skill, task.payload, task.require, task.after, task.when, task.check);
    if (!task.order_key.empty()) add_arguments(task.order_key);
    const bool is_filled =
        fill_once<TaskOfferAsk>(task.key, {.keys = {touched(Touched::skill, task.skill)},
                                           .label = "offer of '" + cut_label(task.skill) + "'",
                                           .is_local = !task.quorum,
                                           .id_lasts = true,
                                           .keep = kept_of_offer});
    // Only a retry of the step, and not a repetition after a crash, may restart a dead letter.
    if (is_filled && task.quorum) task.source = "try " + std::to_string(step_.failures);
    offer_ = &ask;
    answer_ = [&ask](const Serving& request, const ReceiptVerdict& done) {
        if (done.response.empty()) {
            const std::string& key = done.id.empty() ? ask.task.key : done.id;
            return answer_other_offer(request, ask,
                                      ask.task.quorum
                                          ? auction::keyed_id(key)
                                          : auction::local_id(request.parts.self(), key));
        }
        const Ok ended{done.answer<TaskInfo>()};
        if (ask.wait) request.turn.out.stream(request.call, ended);
        request.turn.out.answer(request.call, ended);
    };
}

// A question needs no receipt, because its id is in use for as long as it is retained.
void StepRequest::identify(QuestionOpenAsk& ask) {
    QuestionRequest& question = ask.request;
    add_arguments(question.text, question.options, question.default_answer, question.to,
                  question.evidence.details);
    for (const QuestionKey& cited : question.evidence.keys) add_arguments(cited.key);
    fill(question.id, QuestionOpenAsk::call);
}

// The other kinds of settlement are idempotent.
void StepRequest::identify(SettleAsk& ask) {
    if (ask.settlement.kind != SettlementKind::give_back) return;
    add_arguments(ask.options.limit, ask.settlement.id, ask.settlement.amount);
    fill_once<SettleAsk>(ask.settlement.return_id,
                         {.keys = {touched(Touched::limit, ask.settlement.id)},
                          .label = "return to '" + cut_label(ask.settlement.id) + "'"});
}

// The expected version is part of the id, because the voters also remember a refused change.
void StepRequest::identify(RegisterCasAsk& ask) {
    Hasher matched = arguments_;
    matched.add(ask.name).add(ByteView(ask.value ? value_bytes(*ask.value) : Bytes()));
    const std::optional<std::uint64_t> expected = ask.options.expected;
    add_arguments(ask.name, ask.value, expected, step_.failures);
    const std::uint64_t key = touched(Touched::cell, ask.name);
    OnceCall once{.keys = {key},
                  .label = "change of '" + cut_label(ask.name) + "'",
                  .id_lasts = true,
                  .keep = kept_of_register,
                  .kind = ReceiptKind::overwrite,
                  .versions = expected ? *expected + 1 : 0,
                  .leaves = [&ask](std::uint64_t /*key*/) { return ask.value.value_or(Value()); }};
    if (expected) once.guards = {{key, std::string(*expected == 0 ? absent_condition : "")}};
    fill_overwrite<RegisterCasAsk>(ask.options.operation, std::move(once), matched);
    answer_ = [&ask](const Serving& request, const ReceiptVerdict& done) {
        auto state = done.answer<RegisterState>();
        state.value = ask.value;
        request.turn.out.answer(request.call, Ok{std::move(state)});
    };
    on_held_ = [this, &ask, expected] {
        const auto test = [&book = ids_.receipts(), call = request_.call, expected](
                              Result<RegisterState> state, const Turn& turn) {
            // An absent register meets several versions.
            if (!state || !state->value || state->version == expected || !book.drop_hold(call))
                return;
            state->outcome = RegisterOutcome::not_applied;
            turn.out.answer(call, Ok{std::move(*state)});
        };
        if (expected) request_.parts.calls.ask(RegisterGetAsk{ask.name, ask.options.timeout}, test);
    };
}

void StepRequest::identify(OneAnswerAsk& ask) {
    add_arguments(ask.skill, ask.payload, ask.options.require, step_.failures);
    fill(ask.options.id, OneAnswerAsk::call);
}

void StepRequest::identify(AllAnswersAsk& ask) {
    add_arguments(ask.skill, ask.payload, ask.options.require, ask.options.agents, step_.failures);
    fill(ask.options.id, AllAnswersAsk::call);
}

void StepRequest::identify(VoteAsk& ask) {
    Motion& motion = ask.motion;
    add_arguments(motion.question, motion.options, motion.electors, motion.rules, motion.data,
                  step_.failures);
    if (fill(motion.id, VoteAsk::call)) motion.id = vote_id_in_step(step_, motion.id);
}

void StepRequest::identify(DecideShowAsk& ask) {
    if (!is_provisional_id(ask.name)) return;
    const auto hash = ids_.find(step_, ask.name);
    if (hash) ask.name = vote_id_in_step(step_, derived_id(*hash));
}

void StepRequest::identify(ReserveAsk& ask) {
    add_arguments(ask.limit, ask.amount, step_.failures);
    if (fill(ask.options.id, ReserveAsk::call, is_refused_reservation)) ask.options.unique = false;
}

}  // namespace starling::node
