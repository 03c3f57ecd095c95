// Messages survive the wire; hostile bytes do not survive the decoder.
#include "auction/messages/messages.hpp"

#include "auction/messages/log_messages.hpp"
#include "auction/messages/quote_messages.hpp"
#include "auction/messages/seat_messages.hpp"
#include "auction/task/retry.hpp"
#include "base/limits.hpp"
#include "base/rng.hpp"

#include <catch2/catch.hpp>

#include <map>

namespace starling::auction::test::messages_test {
namespace {

template <class IdType>
IdType id_of(std::uint8_t first) {
    IdType id;
    id.bytes[0] = first;
    return id;
}

const NodeId ann = id_of<NodeId>(1);
const NodeId bob = id_of<NodeId>(2);
const TaskId task = id_of<TaskId>(9);
const Epoch epoch{3, ann, Boot{17}, 5};

Record record() {
    Record made;
    made.id = task;
    made.spec.skill = "quote";
    made.spec.payload = Bytes(100, 7);
    made.spec.key = "key";
    made.announcer = ann;
    made.offered_ms = 1234567;
    made.home = {2, bob, Boot{18}, 6};
    made.custodians = {ann, bob};
    made.before = {bob};
    return made;
}

Outcome outcome() {
    return {Ending::done, Bytes(10, 3), "", bob, epoch};
}

Attempts attempts() {
    Attempt attempt;
    attempt.epoch = epoch;
    attempt.node = bob;
    attempt.end = AttemptEnd::crashed;
    attempt.executed = true;
    attempt.reason = "crashed";
    return {attempt};
}

GrantAnswer grant_answer() {
    return {task,     epoch,     GrantVerdict::exists, epoch, Held{epoch, outcome()}, true,
            record(), attempts()};
}

TaskView view() {
    TaskView made = view_of(record(), epoch, attempts());
    show_outcome(made, outcome());
    return made;
}

// The last write of a run that suspends its task.
LogWrite log_write() {
    LogHead head{.epoch = epoch, .version = 1, .saved = Bytes(3, 1)};
    head.waits = {{"paid", TaskStepKind::event, 99, {}, "o-17", {"order.paid"}}};
    const Bytes segment = head.append({{.name = "charge", .value = Bytes(2, 1)}});
    Attempts ended = attempts();
    ended.front().end = AttemptEnd::suspended;
    return {task, std::make_shared<const LogHead>(head), segment, ended};
}

// The messages of step logs, and the fields that steps add to other messages.
std::map<std::string, Bytes> step_samples() {
    const LogWrite write = log_write();
    const LogWanted wanted{7, task, 1, 2, true};
    Record dependent = record();
    dependent.first_life = 1;
    dependent.spec.at_ms = 5;
    dependent.spec.after = {{id_of<TaskId>(8), true}};
    dependent.spec.when = TaskWhen::ended;
    dependent.spec.check = "review";
    QueryAnswer answer;
    answer.views = {view_of(dependent, epoch, write.attempts)};
    show_suspended(answer.views.front(), *write.head);
    answer.views.front().reason = WaitReason::check;
    answer.views.front().log = write.head->tip();
    GrantAnswer granted = grant_answer();
    granted.head = write.head;
    return {
        {"log_write", encoded(write)},
        {"log_written", encoded(LogWritten{task, epoch, 1, LogVerdict::lacking, epoch, 2})},
        {"log_wanted", encoded(wanted)},
        {"log_given", encoded(LogGiven{wanted, {write.segment}})},
        {"resumed", encoded(AcceptProposal{
                        dependent, epoch, Boot{3}, Duration{9}, task, {}, 0, {}, write.head})},
        {"head_granted", encoded(Granted{granted})},
        {"awaited", encoded(StoredResult{task, epoch, StoreVerdict::stored, epoch, {}, 0, true})},
        {"suspended", encoded(Failure{task, epoch, FailureReason::suspended, true, "", {}})},
        {"stuck", encoded(Renew{task, epoch, 0, "", true, answer.views.front().waits})},
        {"outdated", encoded(Progress{{{task, epoch, DutyNote::outdated}}})},
        {"waiting", encoded(answer)},
        {"copy", encoded(TaskCopy{dependent, epoch, {}, false, {}, 0, {}, write.head})},
    };
}

// One of every kind, encoded.
std::map<std::string, Bytes> samples() {
    const FreeWorkers free{4, 2};
    Query query;
    query.task = task;
    QueryAnswer answer;
    answer.views = {view()};
    answer.record = record();
    const Price price{1, 2, 3, "near"};
    const WorkerName worker{AgentId{4}, "eve"};
    TaskSpec spec = record().spec;
    spec.require = ".gpu";
    spec.prefer = cheapest;
    std::map<std::string, Bytes> all = {
        {"quote_wanted", encoded(QuoteWanted{1, task, epoch, spec, Duration{5}})},
        {"quotes",
         encoded(
             Quotes{1, "quote", Boot{3}, Standing::able, {{.worker = worker, .price = price}}, 2})},
        {"chosen",
         encoded(AcceptProposal{
             record(), epoch, Boot{3}, Duration{9}, task, {}, 0, Chosen{worker.id, price, true}})},
        {"basis", encoded(AcceptProposal{record(),
                                         epoch,
                                         Boot{3},
                                         Duration{9},
                                         task,
                                         {},
                                         0,
                                         Chosen{worker.id, price, true, BidBasis{2, 3, -4}}})},
        {"new_bid", encoded(Agree{task, epoch, free, worker, price})},
        {"unwanted",
         encoded(Failure{task, epoch, FailureReason::unwanted, true, "why", free, {}, worker})},
        {"record", encoded(RecordTask{record(), epoch, true, Duration{5}, Held{epoch, outcome()},
                                      attempts()})},
        {"grant", encoded(Grant{task, record().home, epoch, attempts()})},
        {"granted", encoded(Granted{grant_answer()})},
        {"store", encoded(StoreResult{task, record().home, {epoch, outcome()}, true, attempts()})},
        {"stored",
         encoded(StoredResult{task, epoch, StoreVerdict::stale, epoch, Held{epoch, outcome()}})},
        {"cfp", encoded(Cfp{task, epoch, "quote", Duration{1}, Duration{2}, Duration{3}})},
        {"propose", encoded(Propose{task, epoch, Boot{3}, 77, Standing::running, free})},
        {"refuse", encoded(Refuse{task, epoch, RefuseReason::busy, free})},
        {"accept", encoded(AcceptProposal{record(), epoch, Boot{3}, Duration{9}, task})},
        {"reject", encoded(RejectProposal{task, epoch})},
        {"agree", encoded(Agree{task, epoch, free})},
        {"failure", encoded(Failure{task, epoch, FailureReason::failed, true, "why", free})},
        {"inform", encoded(Inform{task, epoch, Bytes(4, 4), free})},
        {"informed", encoded(Informed{task, epoch, InformVerdict::stale, bob})},
        {"cancel", encoded(Cancel{task, epoch, CancelPurpose::withdraw})},
        {"wanted", encoded(PieceWanted{task, 77, 3})},
        {"piece", encoded(Piece{task, 77, 3, Bytes(5, 5)})},
        {"renew", encoded(Renew{task, epoch, 1000, "half"})},
        {"renewed", encoded(Renewed{task, epoch, RenewVerdict::stale})},
        {"progress", encoded(Progress{{{task, epoch, DutyNote::finished}}})},
        {"vouched", encoded(Progress{{{task, epoch, DutyNote::waiting}}, 77})},
        {"queue_outdated", encoded(Progress{{}, 77, DutyNote::outdated})},
        {"query", encoded(query)},
        {"answer", encoded(answer)},
        {"digest", encoded(DigestNews{{{ann, Boot{1}, 2, {{"quote", 1, 2}}}}})},
    };
    all.merge(step_samples());
    return all;
}

// Decodes as `kind` and encodes again; nothing when the bytes are refused.
template <class Message>
std::optional<Bytes> again(Decoder& decoder, ByteView bytes) {
    const auto message = decoded<Message>(decoder, bytes);
    if (!message) return std::nullopt;
    return encoded(*message);
}

using Again = std::optional<Bytes> (*)(Decoder&, ByteView);

const std::map<std::string, Again>& decoders() {
    static const std::map<std::string, Again> table = {
        {"record", again<RecordTask>},
        {"grant", again<Grant>},
        {"granted", again<Granted>},
        {"store", again<StoreResult>},
        {"stored", again<StoredResult>},
        {"cfp", again<Cfp>},
        {"propose", again<Propose>},
        {"refuse", again<Refuse>},
        {"accept", again<AcceptProposal>},
        {"reject", again<RejectProposal>},
        {"agree", again<Agree>},
        {"failure", again<Failure>},
        {"inform", again<Inform>},
        {"informed", again<Informed>},
        {"cancel", again<Cancel>},
        {"renew", again<Renew>},
        {"renewed", again<Renewed>},
        {"progress", again<Progress>},
        {"vouched", again<Progress>},
        {"queue_outdated", again<Progress>},
        {"query", again<Query>},
        {"answer", again<QueryAnswer>},
        {"digest", again<DigestNews>},
        {"wanted", again<PieceWanted>},
        {"piece", again<Piece>},
        {"quote_wanted", again<QuoteWanted>},
        {"quotes", again<Quotes>},
        {"chosen", again<AcceptProposal>},
        {"basis", again<AcceptProposal>},
        {"new_bid", again<Agree>},
        {"unwanted", again<Failure>},
        {"log_write", again<LogWrite>},
        {"log_written", again<LogWritten>},
        {"log_wanted", again<LogWanted>},
        {"log_given", again<LogGiven>},
        {"resumed", again<AcceptProposal>},
        {"head_granted", again<Granted>},
        {"awaited", again<StoredResult>},
        {"suspended", again<Failure>},
        {"stuck", again<Renew>},
        {"outdated", again<Progress>},
        {"waiting", again<QueryAnswer>},
        {"copy", again<TaskCopy>},
    };
    return table;
}

TEST_CASE("every message decodes to what was encoded", "[auction][wire]") {
    Decoder decoder;
    for (const auto& [name, bytes] : samples()) {
        CAPTURE(name);
        CHECK(decoders().at(name)(decoder, bytes) == bytes);
    }
}

TEST_CASE("the fields for outages survive the wire", "[auction][wire]") {
    Decoder decoder;
    CHECK(decoded<Renew>(decoder, encoded(Renew{task, epoch, 0, "", false, {}, true}))->is_plain);
    CHECK(decoded<Inform>(decoder, encoded(Inform{task, epoch, Bytes{1}, {}, "", true}))->is_plain);
    Record kept = record();
    kept.spec.keep_worker = std::chrono::seconds{60};
    if (GENERATE(false, true)) kept.spec.key_scope = KeyScope{7};
    CHECK(decoded<Record>(decoder, encoded(kept)) == kept);
    kept.spec.keep_worker = limits::task_duration_max + Duration{1};
    CHECK_FALSE(decoded<Record>(decoder, encoded(kept)));
}

TEST_CASE("no prefix of a message is a message", "[auction][wire]") {
    Decoder decoder;
    for (const auto& [name, bytes] : samples()) {
        for (std::size_t size = 0; size < bytes.size(); ++size) {
            CHECK_FALSE(decoders().at(name)(decoder, ByteView(bytes).first(size)));
        }
    }
}

TEST_CASE("bytes changed at random never harm any decoder", "[auction][wire]") {
    Decoder decoder;
    Rng rng(7);
    const auto all = samples();
    for (int round = 0; round < 200; ++round) {
        for (const auto& [name, bytes] : all) {
            Bytes changed = bytes;
            for (std::uint64_t i = 0; i <= rng.below(4); ++i) {
                changed[static_cast<std::size_t>(rng.below(changed.size()))] =
                    static_cast<std::uint8_t>(rng.below(256));
            }
            for (const auto& [other, decode] : decoders()) decode(decoder, changed);
        }
    }
    CHECK(decoders().at("agree")(decoder, all.at("agree")));
}

template <class Message>
bool passes(const Message& message) {
    Decoder decoder;
    return decoded<Message>(decoder, encoded(message)).has_value();
}

TEST_CASE("what is over a limit is refused, what is at it passes", "[auction][wire]") {
    AcceptProposal accept{record(), epoch, Boot{1}, Duration{1}, task};
    accept.record.spec.payload.resize(limits::encoded_value_bytes);
    CHECK(passes(accept));
    accept.record.spec.payload.resize(limits::encoded_value_bytes + 1);
    CHECK_FALSE(passes(accept));

    accept = {record(), epoch, Boot{1}, Duration{1}, task};
    accept.record.spec.skill.assign(limits::name_bytes, 'x');
    CHECK(passes(accept));
    accept.record.spec.skill.push_back('x');
    CHECK_FALSE(passes(accept));

    Inform inform{task, epoch, Bytes(limits::result_bytes, 1), {}};
    CHECK(passes(inform));
    inform.result.push_back(1);
    CHECK_FALSE(passes(inform));

    Progress progress{std::vector<Duty>(limits::list_entries, {task, epoch, DutyNote::asked})};
    CHECK(passes(progress));
    progress.duties.push_back(progress.duties.front());
    CHECK_FALSE(passes(progress));

    Epoch top{limits::task_rounds, ann, Boot{1}, 1};
    CHECK(passes(RejectProposal{task, top}));
    ++top.round;
    CHECK_FALSE(passes(RejectProposal{task, top}));
}

TEST_CASE("a log write is refused if its segment or its head does not fit", "[auction][wire]") {
    LogWrite write = log_write();
    CHECK(passes(write));
    ++write.segment.back();
    CHECK_FALSE(passes(write));

    LogHead head = *write.head;
    head.saved.resize(limits::saved_in_head);
    head.waits.front().taken.resize(limits::waits_in_head_bytes);
    CHECK(passes(LogWrite{task, std::make_shared<const LogHead>(head)}));
    head.waits.front().taken.resize(limits::waits_in_head_bytes + spending_bytes_max + 3072);
    CHECK_FALSE(passes(LogWrite{task, std::make_shared<const LogHead>(head)}));
}

TEST_CASE("a record names one to six custodians, each once", "[auction][wire]") {
    const auto named = [](std::vector<NodeId> custodians) {
        AcceptProposal accept{record(), epoch, Boot{1}, Duration{1}, task};
        accept.record.custodians = std::move(custodians);
        return passes(accept);
    };
    CHECK_FALSE(named({}));
    CHECK(named({ann}));
    CHECK_FALSE(named({ann, bob, ann}));
    std::vector<NodeId> most;
    for (std::uint8_t i = 0; i < limits::voters; ++i) most.push_back(id_of<NodeId>(i + 10));
    CHECK(named(most));
    most.push_back(ann);
    CHECK_FALSE(named(most));
}

TEST_CASE("times that make no sense are refused", "[auction][wire]") {
    const auto cfp = [](Duration reply) {
        return passes(Cfp{task, epoch, "quote", Duration{1}, reply, Duration{0}});
    };
    CHECK(cfp(limits::task_duration_max));
    CHECK_FALSE(cfp(limits::task_duration_max + Duration{1}));
    CHECK_FALSE(cfp(Duration{-1}));
}

TEST_CASE("the largest answers fit into a frame", "[auction][wire]") {
    GrantAnswer answer = grant_answer();
    answer.record->spec.payload.resize(limits::encoded_value_bytes);
    answer.record->spec.position.resize(limits::position_bytes);
    answer.held->outcome.result.resize(limits::result_bytes);
    answer.attempts.assign(limits::attempts_kept, attempts().front());
    const std::string name(limits::name_bytes, 'x');
    for (Attempt& attempt : answer.attempts) {
        attempt.reason = name;
        attempt.worker = {AgentId{~0ULL}, name};
    }
    answer.attempts.back().bids.resize(limits::bid_table_bytes);
    TaskSpec& spec = answer.record->spec;
    spec.skill = spec.key = spec.agent = spec.trace = spec.within = name;
    spec.require.resize(limits::require_bytes);
    answer.held->outcome.worker = name;
    CHECK(encoded(answer).size() < limits::body_bytes);

    TaskView shown = view();
    shown.result.resize(limits::result_bytes);
    shown.attempts = answer.attempts;
    shown.skill = shown.key = shown.agent = shown.trace = shown.text = shown.worker = name;
    QueryAnswer query;
    query.views = {shown};
    query.record = answer.record;
    CHECK(encoded(query).size() < limits::body_bytes);
}

TEST_CASE("later attempts replace the running state, a refusal stays", "[auction]") {
    Attempts known = attempts();
    Attempts news = attempts();
    news[0].end = AttemptEnd::running;
    news[0].refused = true;
    merge(known, news);
    REQUIRE(known.size() == 1);
    CHECK(known[0].end == AttemptEnd::crashed);
    CHECK(known[0].refused);
}

TEST_CASE("attempts and results of older releases are read, and still count", "[auction]") {
    Bytes stored;
    Writer out(stored);
    out.list(10);
    epoch.encode(out);
    out.id(bob);
    for (const unsigned number : {5U, 6U, static_cast<unsigned>(AttemptEnd::failed)})
        out.uint(number);
    out.boolean(true);
    out.boolean(false);
    out.text("broken");
    out.duration(Duration{7});
    out.uint(1);
    Decoder decoder;
    const auto old = decoded<Attempt>(decoder, stored);
    REQUIRE(old);
    CHECK(encoded(*old) == stored);
    CHECK(failures_in({*old, *old}) == 2);
    Attempt later = *old;
    later.failures_before = 2;
    CHECK(failures_in({*old, later}) == 3);

    // A list header of 0x90 + n has n elements: the shapes of earlier releases are unchanged.
    CHECK(encoded(outcome()).front() == 0x95);
    CHECK(encoded(record().spec).front() == 0x98);
}

TEST_CASE("only the latest attempt keeps its table of bids", "[auction]") {
    Attempts known = attempts();
    known.front().bids = Bytes(9, 1);
    Attempts news = attempts();
    ++news.front().epoch.round;
    news.front().bids = Bytes(9, 2);
    merge(known, news);
    CHECK(known.at(0).bids.empty());
    CHECK(known.at(1).bids == Bytes(9, 2));
}

TEST_CASE("the newest attempts are kept", "[auction]") {
    Attempts known;
    for (std::uint32_t round = 1; round <= limits::attempts_kept + 1; ++round) {
        attempt_of(known, {round, ann, Boot{1}, 1}, bob);
    }
    CHECK(known.size() == limits::attempts_kept);
    CHECK(known.front().epoch.round == 2);
    CHECK(attempt_of(known, {1, ann, Boot{1}, 1}, bob).epoch.round == 1);
    CHECK(known.size() == limits::attempts_kept);
}

}  // namespace
}  // namespace starling::auction::test::messages_test
