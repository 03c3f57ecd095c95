// The pure parts of votes: validation, counting, early closing, and the index.
#include "features/questions/calls.hpp"
#include "node/kit/strict_records.hpp"
#include "node/services/votes/vote_index.hpp"
#include "node/services/votes/vote_input.hpp"
#include "node/services/votes/vote_rules.hpp"
#include "node/services/votes/vote_views.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

namespace starling::node::votes_test {
namespace {

using Names = std::vector<std::string>;

VoteRecord opened(const Motion& motion) {
    const auto terms = vote_terms_of(motion);
    REQUIRE(terms);
    return {.terms = *terms};
}

// A null answer leaves its elector pending.
VoteRecord voted(const VoteRules& rules, const std::vector<Value>& answers) {
    VoteRecord record = opened({"refund?", {"yes", "no", "later"}, {"a", "b", "c"}, rules});
    for (std::uint32_t elector = 0; elector < answers.size(); ++elector) {
        if (answers[elector].is_null()) continue;
        record.answers.push_back(
            vote_answer_of(record, elector, {ConsultEnd::answered, answers[elector]}));
    }
    return record;
}

Value with(const char* option, double confidence) {
    return Value::Map{{"option", option}, {"confidence", confidence}};
}

std::string outcome(const VoteRules& rules, const std::vector<Value>& answers) {
    VoteRecord record = voted(rules, answers);
    end_vote_round(record, 1);
    return record.decided.empty() ? record.why : record.decided;
}

TEST_CASE("each rule decides at its boundary, and says why it does not", "[votes]") {
    CHECK(outcome({}, {"yes", "yes", "no"}) == "yes");
    CHECK(outcome({}, {"yes"}) == "yes has 33.3% of the vote, and needs a majority");
    CHECK(outcome({}, {"yes", "no", "later"}) == "the leading options are tied");
    CHECK(outcome({.rule = "2/3"}, {"no", "yes", "no"}) == "no");
    CHECK(outcome({.rule = "667/1000"}, {"no", "yes", "no"}) != "no");
    CHECK(outcome({.rule = "unanimous"}, {"yes", "yes"}) == "the vote is not unanimous");
    CHECK(outcome({.rule = "unanimous", .roles = {{"c", 0}}}, {"yes", "yes", "no"}) == "yes");
    CHECK(outcome({.roles = {{"c", 2}}}, {"yes", "yes", "no"}) == "the leading options are tied");
    CHECK(outcome({.roles = {{"c", 2.000001}}}, {"yes", "yes", "no"}) == "no");

    const std::vector<Value> close{with("yes", 0.1), with("yes", 0.5), with("no", 0.4)};
    CHECK(outcome({.weight = VoteWeight::confidence, .margin = 0.2}, close) == "yes");
    CHECK(outcome({.weight = VoteWeight::confidence, .margin = 0.21}, close) ==
          "yes leads by 20% of the vote, and needs 21%");
    CHECK(outcome({.min_confidence = 0.3}, close) == "yes");
    CHECK(outcome({.min_confidence = 0.31}, close) ==
          "the mean confidence in yes is 30%, below 31%");
}

// Returns whether the vote could close without its third elector.
bool check_early_close(const VoteRules& rules, const Value& first, const Value& second,
                       const std::vector<Value>& choices) {
    const VoteRecord early = voted(rules, {first, second});
    bool is_certain = true;
    for (const Value& third : choices) {
        const auto winner = count_votes(voted(rules, {first, second, third})).winner;
        is_certain = is_certain && winner == count_votes(early).winner;
    }
    INFO(rules.rule);
    CHECK(may_close_early(early) == is_certain);
    return is_certain;
}

TEST_CASE("a vote closes early exactly if no further vote could change it", "[votes]") {
    const VoteRules rules =
        GENERATE(VoteRules{}, VoteRules{.rule = "unanimous"}, VoteRules{.min_confidence = 0.6},
                 VoteRules{.rule = "1/3", .weight = VoteWeight::confidence, .roles = {{"a", 2}}},
                 VoteRules{.weight = VoteWeight::confidence, .margin = 0.2, .min_confidence = 0.5});
    std::vector<Value> choices;
    for (const char* option : {"yes", "no", "later"}) {
        for (const double confidence : {0.0, 0.4, 1.0}) choices.push_back(with(option, confidence));
    }
    int early = 0;
    for (const Value& first : choices) {
        for (const Value& second : choices) {
            early += check_early_close(rules, first, second, choices) ? 1 : 0;
        }
    }
    CHECK(early > 0);
}

TEST_CASE("a round awaits all electors if a round or a human needs their reasons", "[votes]") {
    CHECK(may_close_early(voted({.rule = "unanimous"}, {"yes", "no"})));
    CHECK(!may_close_early(voted({.rule = "unanimous", .human = HumanFallback{}}, {"yes", "no"})));
    CHECK(!may_close_early(voted({.rounds = 2}, {"yes", "yes"})));
}

TEST_CASE("the first answer of an elector stands", "[votes]") {
    VoteRecord record = voted({}, {"yes"});
    CHECK(!add_vote_answers(record, voted({}, {"no"}).answers));
    CHECK(add_vote_answers(record, voted({}, {"no", "no"}).answers));
    CHECK(count_votes(record).why == "the leading options are tied");
}

TEST_CASE("the largest vote fits into a record, and its evidence into a question", "[votes]") {
    const auto names = [](std::size_t count) {
        Names all;
        while (all.size() < count)
            all.push_back(std::to_string(100 + all.size()) + std::string(125, 'n'));
        return all;
    };
    const std::uint32_t rounds = GENERATE(1U, 2U, 5U);
    VoteRecord record =
        opened({std::string(4096, 'q'), names(16), names(64),
                VoteRules{.rounds = rounds, .human = HumanFallback{}}, std::string(8180, 'd')});
    while (record.phase == VotePhase::voting) {
        for (const std::uint32_t elector : pending_electors(record)) {
            const Value::Map choice{{"option", record.terms.options[elector % 16]},
                                    {"confidence", 0.9},
                                    {"reason", std::string(5000, 'r')}};
            record.answers.push_back(
                vote_answer_of(record, elector, {ConsultEnd::answered, choice}));
        }
        end_vote_round(record, 1);
    }
    CHECK(record.answers.back().reason.ends_with("r..."));
    CHECK(vote_record_in(packed_record(record)));
    CHECK(encoded(record).size() < 62 * 1024);
    CHECK(encoded(QuestionOpenAsk{vote_question(std::string(200, 'i'), record)}).size() <
          47 * 1024);
}

TEST_CASE("a C++ elector reads the node's request, and the node reads its vote", "[votes]") {
    VoteRecord record = voted({.rounds = 2}, {with("yes", 0.25), "no"});
    end_vote_round(record, 1);
    const Consultation asked{ConsultPhase::asked, "1.1", elector_request("o-17", record)};
    const auto request = calls::vote_requests("c").read(encoded(Ok{asked}), {});
    REQUIRE(request);
    CHECK(request->decision == "o-17");
    CHECK(request->options == record.terms.options);
    CHECK(request->round == 2);
    REQUIRE(request->previous.size() == 2);
    CHECK(request->previous[0].confidence == 0.25);
    CHECK(request->previous[1].option == "no");

    const auto cast = calls::cast_vote(request->id, {"later", 0.5, "too early"}).call;
    REQUIRE(cast);
    Decoder decoder;
    const auto sent = request_from<ConsultAnswerAsk>(decoder, cast->bytes);
    const Value choice = sent.value_or(ConsultAnswerAsk{}).value;
    CHECK(encoded(vote_answer_of(record, 2, {ConsultEnd::answered, choice})) ==
          encoded(VoteAnswer{2, 2, 2, vote_unit / 2, "too early"}));
}

constexpr std::uint64_t hour_ms = 3'600'000;

TEST_CASE("a closed vote expires after 400 days, or after an hour if room is short", "[votes]") {
    VoteIndex index;
    index.put("open", std::nullopt, 100);
    index.put("old", 0, 1 << 20);
    index.put("new", 1, 100);
    CHECK(index.expired(400 * 24 * hour_ms - 1, 4).empty());
    CHECK(index.expired(400 * 24 * hour_ms, 4) == Names{"old"});
    index.put("large", hour_ms, 63 << 20);
    CHECK(index.expired(hour_ms - 1, 4).empty());
    CHECK(index.expired(2 * hour_ms, 4) == Names{"old"});
    CHECK(!index.is_full());
    index.put("larger", std::nullopt, 32 << 20);
    CHECK(index.is_full());
}

TEST_CASE("votes join the pages of proposed decisions without gaps", "[votes]") {
    VoteIndex index;
    for (const char* id : {"a", "c", "e"}) index.put(id, std::nullopt, 1);
    index.put("bb", 0, 1);
    const std::uint64_t now = 24 * hour_ms;
    const NamePage cut = index.merged({{"b", "d"}, "d", true}, {{.max = 2}}, now);
    CHECK(std::tie(cut.names, cut.last, cut.more) == std::tuple(Names{"a", "b"}, "b", true));
    CHECK(index.merged({{"d"}, "d", true}, {{.after = "a"}}, now).names == Names{"c", "d"});
    CHECK(index.merged({}, {{.after = "a"}, true}, now).names == Names{"bb", "c", "e"});
    CHECK(index.merged({}, {{.prefix = "c"}}, now).names == Names{"c"});
}

}  // namespace
}  // namespace starling::node::votes_test
