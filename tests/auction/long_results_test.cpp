// Results that do not fit into a frame go in pieces, and come whole to whoever asks.
#include "base/limits.hpp"
#include "tests/auction/parts.hpp"
#include "tests/auction/world.hpp"

#include <catch2/catch.hpp>

#include <map>
#include <set>

namespace starling::auction::test::long_results_test {
namespace {

Bytes pattern(std::size_t size) {
    Bytes bytes(size);
    for (std::size_t i = 0; i < size; ++i) {
        bytes[i] = static_cast<std::uint8_t>(i * i / 251 + i / 65'536);
    }
    return bytes;
}

// Workers whose results are this one.
void serve_long(World& world, std::size_t node, const Bytes& result) {
    world.serve(node, "quote", 1, 10ms);
    world.set_handler([result](World& w, std::size_t at_node, const Assignment& assignment) {
        w.finish(at_node, assignment, result);
    });
    world.run(200ms);
}

bool is_done(const World& world, const TaskId& task) {
    const auto outcome = world.outcome(task);
    return outcome && outcome->ending == Ending::done;
}

// The next piece but `count` that leaves a node is the last one of it.
void crash_after(World& world, std::size_t node, std::size_t count) {
    world.set_filter(
        [&world, node, left = count](std::size_t from, std::size_t to, Kind kind) mutable {
            if (from != node || to == node || kind != Kind::piece || left == 0) return true;
            if (--left == 0) world.at(0ms, [&world, node] { world.crash(node); });
            return true;
        });
}

TEST_CASE("a result of 16 MiB comes whole to whoever asks", "[auction][long_results]") {
    World world({});
    const Bytes result = pattern(limits::long_result_bytes);
    serve_long(world, bob, result);
    const TaskId task = world.offer(ann, quote());
    world.wait(ann, task);
    REQUIRE(world.run_until([&] { return !world.finished.empty(); }, 10s));
    CHECK(world.finished.back().outcome.result == result);
    for (std::size_t node = 0; node < world.size(); ++node) {
        const auto shown = world.show(node, task);
        REQUIRE(shown);
        CHECK(shown->result == result);
    }
    CHECK(world.executions(task) == 1);
    CHECK(world.settled.size() == 1);
}

TEST_CASE("a result that fits into a frame goes in no pieces", "[auction][long_results]") {
    World world({});
    serve_long(world, bob, pattern(limits::result_bytes));
    const TaskId task = world.offer(ann, quote());
    world.run(2s);
    CHECK(world.show(fay, task)->result == pattern(limits::result_bytes));
    CHECK(world.sent[Kind::piece_wanted] == 0);
}

void bring_a_long_result(World& world) {
    const Bytes result = pattern(1'000'000);
    serve_long(world, bob, result);
    const TaskId task = world.offer(ann, quote());
    REQUIRE(world.run_until([&] { return is_done(world, task); }, 120s));
    world.run(20s);
    world.wait(dan, task);
    REQUIRE(world.run_until([&] { return !world.finished.empty(); }, 60s));
    CHECK(world.finished.back().outcome.result == result);
    CHECK(world.accepted_count(task) == 1);
}

TEST_CASE("a long result comes over links that lose frames", "[auction][long_results]") {
    for (const std::uint64_t seed : {1U, 2U, 3U, 4U}) {
        World world({.seed = seed, .drop = 50, .duplicate = 50});
        bring_a_long_result(world);
    }
}

TEST_CASE("a custodian that restarts goes on where it was", "[auction][long_results]") {
    World world({.nodes = 3});
    const Bytes result = pattern(2'000'000);
    const std::size_t pieces = result.size() / limits::result_piece_bytes + 1;
    serve_long(world, bob, result);
    std::size_t given = 0;
    world.set_filter([&](std::size_t, std::size_t to, Kind kind) {
        if (kind == Kind::piece && to == eve && ++given == pieces / 2) {
            world.at(0ms, [&] { world.crash(eve); });
            world.at(500ms, [&] { world.restart(eve); });
        }
        return true;
    });
    const TaskId task = world.offer(ann, quote());
    world.run(30s);
    REQUIRE(is_done(world, task));
    CHECK(given >= pieces);
    CHECK(given <= pieces + 2 * limits::pieces_asked);
    world.crash(ann);
    world.crash(bob);
    world.run(1s);
    const auto shown = world.show(eve, task);
    REQUIRE(shown);
    CHECK(shown->result == result);
}

TEST_CASE("a worker's node that restarts gives the rest of the pieces", "[auction][long_results]") {
    World world({.nodes = 5, .latency_min = 5ms, .latency_max = 6ms});
    const Bytes result = pattern(2'000'000);
    serve_long(world, bob, result);
    crash_after(world, bob, 5);
    const TaskId task = world.offer(ann, quote());
    REQUIRE(world.run_until([&] { return !world.is_up(bob); }, 10s));
    world.restart(bob);
    REQUIRE(world.run_until([&] { return is_done(world, task); }, 30s));
    world.run(5s);
    CHECK(world.show(fay, task)->result == result);
    CHECK(world.executions(task) == 1);
}

TEST_CASE("a task is done again when its worker's node ends before the result is written",
          "[auction][long_results]") {
    World world({.nodes = 5, .sync = 20ms});
    const Bytes result = pattern(2'000'000);
    serve_long(world, bob, result);
    crash_after(world, bob, 5);
    const TaskId task = world.offer(ann, quote());
    REQUIRE(world.run_until([&] { return !world.is_up(bob); }, 10s));
    world.restart(bob);
    world.serve(bob, "quote", 1, 10ms);
    REQUIRE(world.run_until([&] { return is_done(world, task); }, 60s));
    world.run(5s);
    CHECK(world.show(fay, task)->result == result);
    CHECK(world.executions(task) == 2);
    CHECK(world.accepted_count(task) == 1);
}

TEST_CASE("a task is done again when its long result is lost with its worker",
          "[auction][long_results]") {
    World world({.nodes = 5});
    const Bytes result = pattern(2'000'000);
    serve_long(world, bob, result);
    crash_after(world, bob, 5);
    const TaskId task = world.offer(ann, quote());
    REQUIRE(world.run_until([&] { return !world.is_up(bob); }, 10s));
    CHECK_FALSE(is_done(world, task));
    world.serve(dan, "quote", 1, 10ms);
    REQUIRE(world.run_until([&] { return is_done(world, task); }, 60s));
    world.run(5s);
    CHECK(world.show(fay, task)->result == result);
    CHECK(world.executions(task) == 2);
    CHECK(world.accepted_count(task) == 1);
}

}  // namespace
}  // namespace starling::auction::test::long_results_test

namespace starling::auction::part::long_results_test {
namespace {

const Bytes long_result(limits::result_bytes + 1, 7);

// Counts the records of a table that were written and not erased.
std::size_t kept_in(const Effects& out, Table table) {
    std::set<Bytes> keys;
    for (const Stored& each : out.stored()) {
        if (each.table != table) continue;
        const Bytes key = copy_of(out.view(each.key));
        if (each.erase) {
            keys.erase(key);
        } else {
            keys.insert(key);
        }
    }
    return keys.size();
}

// The result of another node, and the pieces that it would give.
struct Elsewhere {
    Elsewhere() {
        Parts other;
        list = other.long_results.cut(task(1), long_result, other.out);
        for (const Stored& each : other.out.stored()) {
            if (each.table != Table::result_pieces) continue;
            pieces.push_back(copy_of(other.out.view(each.value)));
        }
        hash = ContentsKey::of(task(1), list).hash;
    }

    [[nodiscard]] Piece piece(std::uint64_t number) const {
        return {task(1), hash, number, pieces.at(number)};
    }

    [[nodiscard]] LongResults::Wish wish() const {
        return {task(1), list, Need::custody, {bob, eve}};
    }

    Bytes list;
    std::vector<Bytes> pieces;
    std::uint64_t hash = 0;
};

TEST_CASE("a wrong piece is refused, and the next node asked", "[auction][long_results]") {
    const Elsewhere there;
    Parts parts;
    REQUIRE(parts.long_results.lacks(task(1), there.list));
    REQUIRE(parts.long_results.collect(there.wish(), std::nullopt, BootTime{1h}, parts.out));
    CHECK(parts.out.outgoing().front().to == bob);
    Piece wrong = there.piece(0);
    wrong.content.back() ^= 1U;
    parts.out.clear();
    CHECK(parts.long_results.on_piece(bob, wrong, BootTime{1h}, parts.out) == Verdict::malformed);
    REQUIRE_FALSE(parts.out.outgoing().empty());
    CHECK(parts.out.outgoing().front().to == eve);
    CHECK(parts.out.stored().empty());
    for (std::uint64_t number = 0; number < there.pieces.size(); ++number) {
        CHECK(parts.long_results.lacks(task(1), there.list));
        CHECK(parts.long_results.on_piece(eve, there.piece(number), BootTime{1h}, parts.out) ==
              Verdict::done);
    }
    CHECK_FALSE(parts.long_results.lacks(task(1), there.list));
    CHECK(parts.long_results.take_collected().at(0).whole);
}

TEST_CASE("a node that has only the first piece causes no wait", "[auction][long_results]") {
    const Elsewhere there;
    Parts parts;
    const auto receive = [&](const NodeId& from, const Piece& piece) {
        parts.out.clear();
        return parts.long_results.on_piece(from, piece, BootTime{1h}, parts.out);
    };
    REQUIRE(parts.long_results.collect(there.wish(), std::nullopt, BootTime{1h}, parts.out));
    CHECK(receive(bob, {task(1), there.hash, 1, {}}) == Verdict::refused);
    REQUIRE(parts.out.outgoing().size() == limits::pieces_asked);
    CHECK(parts.out.outgoing().front().to == eve);
    CHECK(receive(bob, there.piece(0)) == Verdict::done);
    REQUIRE(parts.out.outgoing().size() == 1);
    CHECK(parts.out.outgoing().front().to == eve);
}

TEST_CASE("pieces that nobody asked for are not kept", "[auction][long_results]") {
    const Elsewhere there;
    Parts parts;
    CHECK(parts.long_results.on_piece(bob, there.piece(0), BootTime{1h}, parts.out) ==
          Verdict::unknown_task);
    REQUIRE(parts.long_results.collect(there.wish(), std::nullopt, BootTime{1h}, parts.out));
    CHECK(parts.long_results.on_piece(node(9), there.piece(0), BootTime{1h}, parts.out) ==
          Verdict::not_invited);
    CHECK(parts.long_results.on_piece(bob, there.piece(1), BootTime{1h}, parts.out) ==
          Verdict::repeated);
    CHECK(parts.out.stored().empty());
}

TEST_CASE("a result that nobody gives is lost after a while", "[auction][long_results]") {
    const Elsewhere there;
    Parts parts;
    REQUIRE(parts.long_results.collect(there.wish(), std::nullopt, BootTime{1h}, parts.out));
    BootTime now{1h};
    while (now < BootTime{1h} + parts.timing.pieces_within) {
        parts.long_results.on_tick(now, parts.out);
        CHECK(parts.long_results.take_collected().empty());
        now = *parts.long_results.next_deadline();
    }
    parts.long_results.on_tick(now, parts.out);
    const auto collected = parts.long_results.take_collected();
    REQUIRE(collected.size() == 1);
    CHECK_FALSE(collected.front().whole);
    CHECK_FALSE(parts.long_results.next_deadline());
}

TEST_CASE("pieces go with their task", "[auction][long_results]") {
    Parts parts;
    parts.custodian.on_record(bob, record_of(1), at(0s), parts.out);
    StoreResult news = result_of(1, epoch_of(1, bob));
    news.held.outcome.result = parts.long_results.cut(task(1), long_result, parts.out);
    CHECK(kept_in(parts.out, Table::result_pieces) == 3);
    news.accepted = true;
    REQUIRE(parts.custodian.on_store(bob, news, at(1s), parts.out) == Verdict::done);
    parts.long_results.release(task(1), Need::report, parts.out);  // its worker's report is over
    CHECK(kept_in(parts.out, Table::result_pieces) == 3);
    CHECK(parts.custodian.find(task(1))->contents->bytes == long_result.size());
    parts.custodian.on_tick(at(1s + limits::tasks_finished_for), parts.out);
    CHECK(parts.custodian.find(task(1)) == nullptr);
    CHECK(kept_in(parts.out, Table::result_pieces) == 0);
    CHECK(kept_in(parts.out, Table::long_results) == 0);
}

TEST_CASE("a list of pieces is what it says, or none", "[auction][long_results]") {
    const Elsewhere there;
    const auto list = PieceList::from(there.list);
    REQUIRE(list);
    CHECK(list->bytes == long_result.size());
    CHECK(list->encoded() == there.list);
    CHECK(whole_bytes(there.list) == long_result.size());
    CHECK(whole_bytes(long_result) == long_result.size());
    for (std::size_t size = 2; size < there.list.size(); ++size) {
        const ByteView cut = ByteView(there.list).first(size);
        CHECK(is_piece_list(cut));
        const auto part = PieceList::from(cut);
        CHECK((!part || part->pieces.size() < list->pieces.size()));
    }
    PieceList most{limits::long_result_bytes, std::vector<Hash256>(limits::result_pieces)};
    CHECK(PieceList::from(most.encoded()) == most);
    most.pieces.emplace_back();
    CHECK_FALSE(PieceList::from(most.encoded()));
    const Inform inform{task(1), epoch_of(1, bob), most.encoded(), {}};
    Decoder decoder;
    CHECK_FALSE(decoded<Inform>(decoder, encoded(inform)));
}

}  // namespace
}  // namespace starling::auction::part::long_results_test
