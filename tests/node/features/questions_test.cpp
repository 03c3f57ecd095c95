// The human inbox: its stored record, paging, and the steps that take days.
#include "features/questions/service/question_index.hpp"
#include "node/calls/events.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/strict_records.hpp"
#include "tests/node/calling_village.hpp"

#include <catch2/catch.hpp>

#include <set>
#include <string>
#include <vector>

namespace starling::node::questions_test {
namespace {

using namespace std::chrono_literals;

constexpr Duration one_day = 24h;

QuestionRecord asked(const std::string& id, std::uint64_t asked_ms = 1000) {
    return {.request = {id, "refund?", {"yes", "no"}, "no"}, .asked_ms = asked_ms};
}

Moment after(Duration time) {
    return {BootTime(time), WallTime(time)};
}

std::string error_name(const std::optional<Error>& error) {
    return error ? error->name : "";
}

struct Inbox : Village {
    Inbox() : Village(3) { await_ready(); }

    void await_ready() {
        const bool are_ready =
            run_until([&] { return node(0).ready() && node(1).ready() && node(2).ready(); });
        REQUIRE(are_ready);
    }

    // The state, or the name of the error.
    std::string state_at(std::size_t index) {
        const auto found = ask<HumanQuestion>(index, QuestionFindAsk{"a"});
        return found ? std::string(name_of(found->state)) : found.error().name;
    }
};

TEST_CASE("a deadline survives a restart of all nodes, and retention ends", "[questions]") {
    Inbox mesh;
    REQUIRE(mesh.ask<HumanQuestion>(0, QuestionOpenAsk{asked("a").request}));
    mesh.skip(20h);
    for (std::size_t index = 0; index < 3; ++index) mesh.kill(index);
    for (std::size_t index = 0; index < 3; ++index) mesh.start(index);
    mesh.await_ready();
    const CallId wait = mesh.call(2, QuestionWaitAsk{"a"});
    mesh.skip(3h);
    CHECK(mesh.state_at(1) == "open");
    mesh.skip(1h);
    const auto ended = mesh.answer<HumanQuestion>(wait);
    REQUIRE(ended);
    CHECK(ended->state == QuestionState::expired);
    CHECK(ended->answer == Value("no"));
    mesh.skip(399 * one_day);
    CHECK(mesh.state_at(1) == "expired");
    mesh.skip(2 * one_day);
    mesh.run(2s);
    CHECK(mesh.state_at(1) == "question_missing");
}

TEST_CASE("evidence is the asker's unless the node has read the same", "[questions]") {
    using enum EvidenceSource;
    CallingVillage village(1);
    village.value(0, WriteAsk{{WriteStep::set("total", 900)}});
    const std::string version = village.value(0, GetAsk{"total", {}}).entries.at(0).version;
    QuestionRequest request = asked("a").request;
    request.evidence = {.votes = {{"risk", "yes"}},
                        .keys = {{"total"},
                                 {"total", version, 900},
                                 {"absent"},
                                 {"total", version, 9, mesh},
                                 {"total", "", 9},
                                 {"total", "7"},
                                 {"absent", "", 9}},
                        .source = mesh};
    const QuestionEvidence shown = village.value(0, QuestionOpenAsk{request}).evidence;
    std::vector sources{shown.source};
    for (const QuestionKey& cited : shown.keys) sources.push_back(cited.source);
    const std::vector marked{asker, mesh, mesh, mesh, asker, asker, asker, asker};
    CHECK(sources == marked);
}

TEST_CASE("other nodes announce and expire the question of a node that died", "[questions]") {
    Inbox mesh;
    QuestionRequest request = asked("a").request;
    request.within = 3s;
    REQUIRE(mesh.ask<HumanQuestion>(0, QuestionOpenAsk{request}));
    mesh.kill(0);
    const auto ended = mesh.ask<HumanQuestion>(1, QuestionWaitAsk{"a"});
    REQUIRE(ended);
    CHECK(ended->state == QuestionState::expired);
    const auto page =
        mesh.ask<EventPage>(2, EventsAsk{{.type = std::string(question_event), .since_ms = 0}});
    REQUIRE(page);
    CHECK(page->events.size() == 1);
}

TEST_CASE("of many answers at all nodes at once, exactly one is accepted", "[questions]") {
    Inbox mesh;
    REQUIRE(mesh.ask<HumanQuestion>(0, QuestionOpenAsk{asked("a").request}));
    std::vector<CallId> calls;
    for (std::size_t number = 0; number < 30; ++number) {
        const QuestionReply reply{"yes", "person-" + std::to_string(number)};
        calls.push_back(mesh.call(number % 3, QuestionAnswerAsk{"a", reply}));
    }
    std::size_t accepted = 0;
    std::set<std::string> winners;
    for (const CallId call : calls) {
        const auto end = mesh.answer<HumanQuestion>(call);
        if (end) ++accepted;
        winners.insert(end ? end->by : end.error().agent);
    }
    CHECK(accepted == 1);
    CHECK(winners.size() == 1);
}

TEST_CASE("an answer without a quorum is saved as a draft", "[questions]") {
    Inbox mesh;
    REQUIRE(mesh.ask<HumanQuestion>(0, QuestionOpenAsk{asked("a").request}));
    mesh.run(300ms);
    mesh.kill(1);
    mesh.kill(2);
    const auto answered = mesh.ask<HumanQuestion>(0, QuestionAnswerAsk{"a", {"yes", "eva"}});
    REQUIRE_FALSE(answered);
    CHECK(answered.error().name == "answer_undecided");
    const auto found = mesh.ask<HumanQuestion>(0, QuestionFindAsk{"a"});
    REQUIRE(found);
    CHECK(found->state == QuestionState::open);
    CHECK(found->draft.value_or(QuestionReply{}).answer == Value("yes"));
}

// If this fails, a struct of the record has changed: keep reading the stored form.
TEST_CASE("the stored form of a question does not change", "[questions]") {
    QuestionRecord record = asked("a");
    record.request.evidence = {.votes = {{}}, .keys = {{}}, .rivals = {{}}};
    CHECK(to_hex(encoded(record)) ==
          "9898a161a7726566756e643f92a3796573a26e6fc40491a26e6fcf00004e94914f0000a0a0949194"
          "a0a0a0c40291c09193a0a0c40291c09196c40291c0a0a0a0a000c40291c0c4200000000000000000"
          "000000000000000000000000000000000000000000000000cd03e8c2900093c40291c0a0a000");
}

TEST_CASE("an end of a question is final, and only its own reply is a repeat", "[questions]") {
    QuestionRecord record = asked("a");
    end_question(record, QuestionState::answered, {"yes", "eva"}, WallTime(2s));
    const Value stored = packed_record(record);
    expire_question(record, ExpiryProof::elapsed_time, WallTime(3s));
    CHECK(packed_record(record) == stored);
    CHECK(error_name(fault_in_reply(record, {"yes", "eva"})).empty());
    CHECK(error_name(fault_in_reply(record, {"yes", "max"})) == "question_closed");
    CHECK(error_name(fault_in_reply(record, {"no", "eva"})) == "question_closed");
}

TEST_CASE("pages list 10,000 questions once each, in order and within their size", "[questions]") {
    constexpr std::uint64_t count = 10'000;
    constexpr std::size_t bytes = 400;
    QuestionIndex index;
    std::vector<std::string> expected;
    for (std::uint64_t number = 0; number < count; ++number) {
        expected.push_back(std::to_string(count - number));
        index.note(asked(expected.back(), number + 1), bytes, true, after(1s));
    }
    std::vector<std::string> ids;
    QuestionQuery query{.max = 1000};
    for (bool more = true; more;) {
        const auto listed = index.list(query);
        REQUIRE(listed);
        CHECK(listed->ids.size() * bytes <= limits::page_bytes);
        ids.insert(ids.end(), listed->ids.begin(), listed->ids.end());
        index.forget(ids.back());  // the cursor outlives its question
        query.after = listed->page.last;
        more = listed->page.more;
    }
    CHECK(ids == expected);
    CHECK_FALSE(index.list({.after = "nonsense"}));
}

TEST_CASE("ended questions are retained for 400 days, or less when they are many", "[questions]") {
    QuestionIndex index;
    QuestionRecord ended = asked("ended");
    expire_question(ended, ExpiryProof::elapsed_time, WallTime(2s));
    index.note(ended, 100, true, after(2s));
    index.note(asked("open"), 100, true, after(2s));
    const std::vector<std::string> only_ended{"ended"};
    CHECK(index.past_retention(after(399 * one_day)).empty());
    CHECK(index.past_retention(after(401 * one_day)) == only_ended);
    CHECK(index.past_retention({BootTime(1min), WallTime(401 * one_day)}).empty());
    index.note(asked("large"), limits::register_bytes / 2, true, after(2s));
    CHECK(index.is_full());
    CHECK(index.past_retention(after(2 * one_day)) == only_ended);
    index.forget("large");
    CHECK_FALSE(index.is_full());
}

TEST_CASE("only the prefixes of services are protected from clients", "[questions]") {
    CHECK(service_range("starling/question/a/b") == "starling/question/");
    CHECK(service_range("starling/question-draft/a") == "starling/question-draft/");
    for (const char* key : {"starling/questions/a", "starling/claims", "starling/vote", "vote/a"}) {
        CHECK(service_range(key).empty());
    }
}

}  // namespace
}  // namespace starling::node::questions_test
