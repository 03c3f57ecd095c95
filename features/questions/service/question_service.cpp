#include "features/questions/service/question_service.hpp"

#include "auction/auctions.hpp"
#include "base/blob_ref.hpp"
#include "base/characters.hpp"
#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"
#include "quorum/record.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::size_t generated_question_id_digits = 12;
constexpr std::size_t cited_value_bytes = 1024;

std::string fresh_question_id(const Setup& setup, CallId call, WallTime now) {
    const Hash256 hash = Hasher("starling/v1/question-id")
                             .add(setup.key.id().view())
                             .add(setup.boot.value)
                             .add(call.value)
                             .add(wall_ms(now))
                             .finish();
    return hash.hex().substr(0, generated_question_id_digits);
}

void cite_entry(QuestionRequest& request, std::size_t place, const Result<EntryPage>& page) {
    QuestionKey& cited = request.evidence.keys[place];
    const bool is_supplied = !cited.version.empty() || !cited.value.is_null();
    cited.source = is_supplied ? EvidenceSource::asker : EvidenceSource::unknown;
    if (!page || page->entries.empty()) {
        const bool is_absent = page || page.error().code == ErrorCode::not_found;
        if (is_absent && !is_supplied) cited.source = EvidenceSource::mesh;
        return;
    }
    const Entry& entry = page->entries.front();
    Value value = entry.value();
    if (!cited.version.empty() && cited.version != entry.version) return;
    if (!cited.value.is_null() && value_bytes(cited.value) != value_bytes(value)) return;
    cited.version = entry.version;
    cited.source = EvidenceSource::mesh;
    const std::size_t bytes = whole_size(value_bytes(value));
    if (bytes > cited_value_bytes) return;
    if (encoded(QuestionRecord{request}).size() + bytes > question_bytes_max) return;
    cited.value = std::move(value);
}

bool leaves_answer_undecided(const Error& error) {
    return error.code == ErrorCode::no_quorum || error.code == ErrorCode::unknown ||
           error.name == "timed_out";
}

}  // namespace

QuestionService::QuestionService(const Cores& cores)
    : setup_(cores.setup),
      store_(cores.store),
      quorum_(cores.quorum),
      alarms_(cores.auctions.duties().alarms()),
      rules_(cores.rules),
      calls_(cores.calls),
      causes_(cores.causes),
      position_(cores.store),
      records_(cores, question_prefix, is_record<QuestionRecord>,
               [this](const StrictRecord& stored, bool is_live, const Turn& turn) {
                   on_record(stored, is_live, turn);
               }),
      drafts_(cores.store),
      expiries_(cores.gossip),
      announcements_(cores.gossip),
      lookups_(cores.gossip),
      removals_(cores.gossip) {}

// ---- asking

void QuestionService::on(CallId call, const QuestionOpenAsk& ask, const Turn& turn) {
    QuestionRequest request = ask.request;
    if (turn.context != nullptr) request.evidence.source = EvidenceSource::asker;
    if (request.id.empty()) request.id = fresh_question_id(setup_, call, turn.now.wall);
    auto fault = fault_in_question(request);
    if (!fault) fault = rules_.foreign_agent(request.agent, store_.origin().node);
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    // What was asked never changes, so the replica is enough, even without a quorum.
    if (auto known = replica(request.id, turn)) {
        if (auto differs = fault_in_repeat(*known, request)) {
            return turn.out.answer(call, Failed{std::move(*differs)});
        }
        return turn.out.answer(call, Ok{shown(std::move(*known), turn)});
    }
    if (index_.is_full()) {
        return turn.out.answer(
            call,
            Failed{Error{ErrorCode::overloaded, "overloaded",
                         "the questions of this mesh have reached their limit of 128 MiB",
                         "answer or withdraw open questions; ended ones are deleted after a day",
                         Changed::no}});
    }
    const Cause cause = ask.traceparent.empty() ? cause_of_call(turn) : cause_in(ask.traceparent);
    if (request.evidence.keys.empty()) return store(call, request, cause, turn);
    cite_keys(call, std::move(request), 0, cause);
}

void QuestionService::cite_keys(CallId call, QuestionRequest request, std::size_t place,
                                const Cause& cause) {
    GetAsk get{request.evidence.keys[place].key, std::nullopt};
    calls_.ask(std::move(get), [this, call, place, cause, cited = std::move(request)](
                                   const Result<EntryPage>& page, const Turn& turn) mutable {
        cite_entry(cited, place, page);
        if (place + 1 == cited.evidence.keys.size()) return store(call, cited, cause, turn);
        cite_keys(call, std::move(cited), place + 1, cause);
    });
}

void QuestionService::store(CallId call, const QuestionRequest& request, const Cause& cause,
                            const Turn& turn) {
    const QuestionRecord fresh{request, store_.origin().node, wall_ms(turn.now.wall)};
    const auto create = [fresh](const Value& current, const Turn&) -> Result<Value> {
        const auto first = unpacked_record<QuestionRecord>(current);
        if (!first) return packed_record(fresh);
        if (auto fault = fault_in_repeat(*first, fresh.request)) return tl::unexpected(*fault);
        return current;
    };
    const auto then = [this, call, cause, id = request.id](const Result<Value>& value,
                                                           const Turn& at) {
        if (const auto record = value ? unpacked_record<QuestionRecord>(*value) : std::nullopt) {
            causes_.record({.kind = StepKind::question,
                            .id = step_id(StepKind::question, std::string_view(id)),
                            .cause = cause,
                            .agent = record->request.agent,
                            .subject = id,
                            .name = record->request.text},
                           at.now);
        }
        responder(call, id)(value, at);
    };
    records_.change(request.id, create, then, turn);
}

void QuestionService::record_end(const Result<Value>& value, const Cause& cause, Moment now) {
    const auto record = value ? unpacked_record<QuestionRecord>(*value) : std::nullopt;
    if (!record || record->is_open()) return;
    const bool is_answered = record->state != QuestionState::withdrawn;  // perhaps by its default
    const std::string_view id = record->request.id;
    const StepKind kind = is_answered ? StepKind::answer : StepKind::cancel;
    const Cause question{{}, step_id(StepKind::question, id)};  // a query finds its trace
    causes_.record({.kind = kind,
                    .id = step_id(kind, id),
                    .cause = cause,
                    .agent = record->end.agent,
                    .subject = id,
                    .name = record->request.text,
                    .reason = record->end.reason,
                    .detail = is_answered ? value_in_brief(record->end.answer) : std::string(),
                    .also = {&question, 1}},
                   now);
}

// ---- ending

void QuestionService::on(CallId call, const QuestionAnswerAsk& ask, const Turn& turn) {
    auto fault = fault_in_question_id(ask.id);
    if (!fault) fault = rules_.foreign_agent(ask.reply.agent, store_.origin().node);
    auto known = fault ? std::nullopt : replica(ask.id, turn);
    if (known) fault = fault_in_reply(*known, ask.reply);
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    if (known && !known->is_open())
        return turn.out.answer(call, Ok{shown(std::move(*known), turn)});
    // A late answer commits the expiry, so that its refusal is true.
    const auto answer = [this, reply = ask.reply](QuestionRecord& record, const Turn& at) {
        auto refusal = fault_in_reply(record, reply);
        if (refusal) return refusal;
        expire_if_due(record, at.now);
        end_question(record, QuestionState::answered, reply, at.now.wall);
        return refusal;
    };
    const auto respond = [this, call, ask, cause = cause_of_call(turn)](const Result<Value>& value,
                                                                        const Turn& at) {
        if (!value) return refuse_answer(call, ask, value.error(), at);
        const auto record = unpacked_record<QuestionRecord>(*value);
        if (auto late = record ? fault_in_reply(*record, ask.reply) : std::nullopt) {
            return at.out.answer(call, Failed{std::move(*late)});
        }
        record_end(value, cause, at.now);
        responder(call, ask.id)(value, at);
    };
    edit(ask.id, answer, respond, turn);
}

void QuestionService::refuse_answer(CallId call, const QuestionAnswerAsk& ask, const Error& error,
                                    const Turn& turn) {
    auto known = leaves_answer_undecided(error) ? replica(ask.id, turn) : std::nullopt;
    if (!known) return turn.out.answer(call, Failed{error});
    if (auto fault = fault_in_reply(*known, ask.reply)) {
        return turn.out.answer(call, Failed{std::move(*fault)});
    }
    if (!known->is_open()) return turn.out.answer(call, Ok{shown(std::move(*known), turn)});
    if (!drafts_.save(ask.id, ask.reply, turn)) return turn.out.answer(call, Failed{error});
    const std::string id = printable(ask.id);
    turn.out.answer(
        call, Failed{Error{ErrorCode::no_quorum, "answer_undecided",
                           "no quorum confirmed the answer to " + id + "; it is saved as a draft",
                           "when a quorum is reachable, send it with starling inbox answer " + id,
                           error.changed}});
}

void QuestionService::on(CallId call, const QuestionWithdrawAsk& ask, const Turn& turn) {
    auto fault = fault_in_question_id(ask.id);
    if (!fault) fault = fault_in_signature(ask.agent, ask.reason);
    if (!fault) fault = rules_.foreign_agent(ask.agent, store_.origin().node);
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    if (auto known = replica(ask.id, turn); known && !known->is_open()) {
        return turn.out.answer(call, Ok{shown(std::move(*known), turn)});
    }
    const auto withdraw = [ask](QuestionRecord& record, const Turn& at) -> std::optional<Error> {
        end_question(record, QuestionState::withdrawn, {{}, ask.agent, ask.reason}, at.now.wall);
        return std::nullopt;
    };
    const auto respond = [this, call, id = ask.id, cause = cause_of_call(turn)](
                             const Result<Value>& value, const Turn& at) {
        record_end(value, cause, at.now);
        responder(call, id)(value, at);
    };
    edit(ask.id, withdraw, respond, turn);
}

void QuestionService::edit(const std::string& id, Edit change, StrictRecords::Then then,
                           const Turn& turn) {
    auto apply = [id, change = std::move(change)](const Value& current,
                                                  const Turn& at) -> Result<Value> {
        auto record = unpacked_record<QuestionRecord>(current);
        if (!record) return tl::unexpected(question_missing(id));
        if (auto fault = change(*record, at)) return tl::unexpected(std::move(*fault));
        return packed_record(*record);
    };
    records_.change(id, std::move(apply), std::move(then), turn);
}

// ---- reading

void QuestionService::on(CallId call, const QuestionFindAsk& ask, const Turn& turn) {
    if (auto fault = fault_in_question_id(ask.id)) return turn.out.answer(call, Failed{*fault});
    if (auto known = replica(ask.id, turn)) {
        return turn.out.answer(call, Ok{shown(std::move(*known), turn)});
    }
    records_.latest(ask.id, responder(call, ask.id), turn);
}

void QuestionService::on(CallId call, const QuestionListAsk& ask, const Turn& turn) {
    while (records_.next_deadline()) records_.on_tick(turn);  // just after a start
    if (records_.refuses_listing(call, {}, turn)) return;
    auto listed = index_.list(ask.query);
    if (!listed) return turn.out.answer(call, Failed{listed.error()});
    for (const std::string& id : listed->ids) {
        auto record = replica(id, turn);
        const bool wants_ended = ask.query.all || !ask.query.states.empty();
        if (!record || (!wants_ended && !record->is_open())) continue;
        listed->page.questions.push_back(shown(std::move(*record), turn));
    }
    turn.out.answer(call, Ok{std::move(listed->page)});
}

void QuestionService::on(CallId call, const QuestionWaitAsk& ask, const Turn& turn) {
    if (auto fault = fault_in_question_id(ask.id)) return turn.out.answer(call, Failed{*fault});
    auto known = replica(ask.id, turn);
    if (known && !known->is_open())
        return turn.out.answer(call, Ok{shown(std::move(*known), turn)});
    waits_.emplace(ask.id, call);
    awaited_.emplace(call, ask.id);
    if (!known) lookups_.set(ask.id, turn.now.boot_time, StepRank::first);
}

void QuestionService::on_call_ended(CallId call) {
    if (const auto wait = awaited_.extract(call)) waits_.erase({wait.mapped(), call});
}

void QuestionService::end_waits(const std::string& id, const Result<HumanQuestion>& end,
                                const Turn& turn) {
    auto wait = waits_.lower_bound({id, CallId{}});
    for (; wait != waits_.end() && wait->first == id; wait = waits_.erase(wait)) {
        awaited_.erase(wait->second);
        if (end) {
            turn.out.answer(wait->second, Ok{*end});
        } else {
            turn.out.answer(wait->second, Failed{end.error()});
        }
    }
}

StrictRecords::Then QuestionService::responder(CallId call, const std::string& id) {
    return [this, call, id](const Result<Value>& value, const Turn& turn) {
        if (!value) return turn.out.answer(call, Failed{value.error()});
        auto record = unpacked_record<QuestionRecord>(*value);
        if (!record) return turn.out.answer(call, Failed{question_missing(id)});
        turn.out.answer(call, Ok{shown(std::move(*record), turn)});
    };
}

std::optional<QuestionRecord> QuestionService::replica(const std::string& id, const Turn& turn) {
    return unpacked_record<QuestionRecord>(records_.read(id, turn).value);
}

HumanQuestion QuestionService::shown(QuestionRecord record, const Turn& turn) {
    HumanQuestion question = shown_question(std::move(record));
    if (question.state == QuestionState::open) question.draft = drafts_.find(question.id, turn);
    for (const crdt::View& view :
         store_.read(std::string(question_prefix) + question.id, turn.out)) {
        const auto notes = quorum::Record::without_value(view.value);
        question.behind = notes && !position_.is_reached(notes->position);
    }
    return question;
}

STARLING_REGISTER_SERVICE(QuestionService)

}  // namespace starling::node
