#include "node/core/step_request.hpp"

#include "auction/task/epoch.hpp"
#include "node/kit/reserved.hpp"
#include "node/services/steps/wait_probes.hpp"

namespace starling::node {
namespace {

constexpr std::size_t step_vote_digits = 16;

bool is_refused_reservation(Decoder& decoder, ByteView body) {
    const auto outcome = answer_from<ReserveOutcome>(decoder, body);
    return outcome && outcome->refusal;
}

// The voters close a vote whose id names a life of a task when that life ends.
std::string vote_id_in_step(const StepContext& step, const std::string& derived) {
    return question_prefix_of({step.task, step.round / auction::Epoch::rounds_of_life}) +
           derived.substr(derived.size() - step_vote_digits);
}

}  // namespace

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
    const auto hash = ids_.derive(call_, step_, arguments_.finish64(), id, is_refusal);
    if (hash) id = derived_id(*hash);
    return hash.has_value();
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
    // A retry may have to set a value again that the failed try, or its clean-up, has replaced.
    add_arguments(ask.options.reason, accumulates ? 0 : step_.failures);
    fill(ask.options.id, WriteAsk::call);
}

void StepRequest::identify(MailSendAsk& ask) {
    Letter& letter = ask.letter;
    add_arguments(letter.to, letter.data, letter.reply_to);
    fill(letter.id.empty() ? ask.options.id : letter.id, MailSendAsk::call);
}

void StepRequest::identify(MarkAddAsk& ask) {
    add_arguments(ask.key, ask.amount, ask.options.half_life);
    fill(ask.options.id, MarkAddAsk::call);
}

void StepRequest::identify(TaskOfferAsk& ask) {
    TaskOffer& task = ask.task;
    add_arguments(task.skill, task.payload, task.require, task.after, task.when, task.check);
    // Only a retry of the step, and not a repetition after a crash, may restart a dead letter.
    if (!fill(task.key, TaskOfferAsk::call) || !task.quorum) return;
    task.source = "try " + std::to_string(step_.failures);
}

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
    fill(ask.settlement.return_id, SettleAsk::call);
}

// The expected version is an argument here, because a refused change is a successful response.
void StepRequest::identify(RegisterCasAsk& ask) {
    add_arguments(ask.name, ask.value, ask.options.expected, step_.failures);
    fill(ask.options.operation, RegisterCasAsk::call);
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
