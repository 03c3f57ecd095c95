// How many nodes a round of quotes asks, and how many rounds are open.
#include "auction/bidding/open_rounds.hpp"

#include "tests/auction/parts.hpp"

namespace starling::auction::open_rounds_test {
namespace {

struct Crowd : part::Parts {
    Crowd(std::size_t nodes, bool has_bids) {
        for (std::size_t number = 1; number <= nodes; ++number) {
            NodeId node;
            store_u64(node.bytes, number);
            members.alive(node, Boot{7});
            digests.on_news({{{node, Boot{7}, 1, {{"go", 1, 1, {1, has_bids}}}}}}, BootTime{});
        }
    }

    OpenRounds::Request ask(std::size_t payload_bytes = 1) {
        QuoteWanted wanted{.task = part::task(1), .epoch = {}, .spec = {}};
        wanted.spec.skill = "go";
        wanted.spec.payload.resize(payload_bytes);
        Effects sent;
        return rounds.ask(wanted, true, BootTime{}, sent).value();
    }

    OpenRounds rounds{{members, timing, counters, digests}, 1};
};

TEST_CASE("a round asks up to 1,024 nodes if workers bid, and otherwise 64", "[auction][bids]") {
    const auto [nodes, has_bids, asked, reason] =
        GENERATE(table<std::size_t, bool, std::size_t, std::string>(
            {{1024, true, 1024, "the node did not answer"},
             {1100, true, 1024, "1024 of 1100 nodes were asked; the node did not answer"},
             {100, false, 64, "64 of 100 nodes were asked; the node did not answer"}}));
    Crowd crowd(nodes, has_bids);
    QuoteRound round = crowd.rounds.take(crowd.ask()).round;
    CHECK(round.silent().size() == asked);
    QuoteTable shown = round.rank({}).table;
    merge_notes(shown);
    CHECK(table_from(stored_table(shown, true)).rows.at(0).price.reason == reason);
}

TEST_CASE("a table keeps an obstacle in a field, or at level 16 in its reason", "[auction][bids]") {
    const Obstacle obstacle =
        GENERATE(Obstacle{}, Obstacle{Obstacle::other_build, "b2"}, Obstacle{Obstacle::over_limit},
                 Obstacle{Obstacle::declined_records});
    const bool has_field = GENERATE(false, true);
    Quote row{.worker = {}, .outcome = BidOutcome::unmatched, .obstacle = obstacle};
    row.price.reason =
        has_field ? Obstacle{Obstacle::other_build, "b3"}.reason() : obstacle.reason();
    QuoteTable shown{.rows = {row}, .nodes_asked = 1, .nodes_unasked = 1};
    merge_notes(shown);
    const Quote read = table_from(stored_table(shown, has_field)).rows.at(0);
    CHECK(read.obstacle.has_value() == has_field);
    CHECK(obstacle_of(read) == obstacle);
}

TEST_CASE("rounds with many nodes or large payloads leave room for fewer", "[auction][bids]") {
    const auto [payload_bytes, most] =
        GENERATE(table<std::size_t, std::size_t>({{1, 64}, {60 * 1024, 4}}));
    Crowd crowd(1024, true);
    while (crowd.rounds.has_room()) crowd.ask(payload_bytes);
    CHECK(crowd.rounds.all().size() == most);
    crowd.rounds.take(crowd.rounds.all().begin()->first);
    CHECK(crowd.rounds.has_room());
}

}  // namespace
}  // namespace starling::auction::open_rounds_test
