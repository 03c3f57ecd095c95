// Conditional writes of shared keys are atomic where nodes reach each other, and listed elsewhere.
#include "features/ladder/calls.hpp"
#include "node/calls/diagnosis.hpp"
#include "tests/node/step_mesh.hpp"

namespace starling::node::step_mesh {
namespace {

constexpr const char* tea = "stock/tea";

Entry absent(std::string key) {
    Entry entry;
    entry.key = std::move(key);
    return entry;
}

WriteStep over(const Entry& entry, Value value) {
    WriteStep step = WriteStep::set(entry.key, std::move(value));
    step.if_version = entry.version;
    return step;
}

// Nodes 3 and 4 are no voters.
struct Shop : Mesh {
    explicit Shop(const Value& first = Map{{"left", 100}}) : Mesh(5) {
        must(reply(0, WriteAsk{{WriteStep::set(tea, first)}}));
        run(20ms);
    }

    Entry entry(std::size_t index, const std::string& key = tea) {
        const auto entries = must(reply(index, GetAsk{key, {}})).entries;
        return entries.empty() ? absent(key) : entries.front();
    }

    WriteAsk sale(std::size_t index) {
        const Entry stock = entry(index);
        const Value value = stock.value();
        if (const auto* left = value.as<std::int64_t>()) return {{over(stock, *left - 1)}};
        return {{over(stock, Map{{"left", *value["left"].as<std::int64_t>() - 1}})}};
    }

    // The errors of writes that all begin at once, one at each node.
    std::multiset<std::string> at_once(const std::function<WriteAsk(std::size_t)>& write_of) {
        std::vector<WriteAsk> writes;
        std::vector<CallId> calls;
        for (std::size_t each = 0; each < size; ++each) writes.push_back(write_of(each));
        for (std::size_t each = 0; each < size; ++each) calls.push_back(call(each, writes[each]));
        std::multiset<std::string> errors;
        for (const CallId each : calls) errors.insert(error_of(answer<Written>(each)));
        run(20ms);
        return errors;
    }

    void cut_off(const std::set<std::size_t>& side) {
        drops = [side](std::size_t from, std::size_t to, Kind) {
            return side.contains(from) != side.contains(to);
        };
    }

    // One item is sold on each side of a partition.
    void sell_on_both_sides() {
        cut_off({4});
        must(reply(4, sale(4)));
        must(reply(0, sale(0)));
        drops = {};
        for (std::size_t each = 0; each < size; ++each) {
            REQUIRE(run_until([&] { return !contests(each).empty(); }));
        }
    }

    std::vector<Contest> contests(std::size_t index) {
        return must(reply(index, ContestsAsk{})).contests;
    }
};

TEST_CASE("one of several conditional writes at different nodes succeeds", "[turns]") {
    Shop mesh;
    const auto kind = GENERATE(as<std::string>(), "update", "create", "patch", "delete");
    const auto errors = mesh.at_once([&](std::size_t index) -> WriteAsk {
        if (kind == "update") return mesh.sale(index);
        if (kind == "create") return {{over(mesh.entry(index, "owner"), index)}};
        WriteStep step = WriteStep::patch(tea, Map{{"owner", index}});
        step.condition = ".owner == null";
        if (kind == "patch") return {{step}};
        step = WriteStep::del(tea);
        step.if_version = mesh.entry(index).version;
        return {{step}};
    });
    CHECK(errors.count("no error") == 1);
    CHECK(errors.count(kind == "patch" ? "condition_false" : "conflict") == 4);
    CHECK(mesh.contests(2).empty());
}

TEST_CASE("writes that test several keys in any order are atomic and do not deadlock", "[turns]") {
    Shop mesh;
    const auto errors = mesh.at_once([&](std::size_t index) {
        WriteAsk write;
        for (std::size_t each = 0; each < 3; ++each) {
            const std::string key = "seat/" + std::to_string((index + 2 * each) % 5);
            write.steps.push_back(over(absent(key), index));
        }
        return write;
    });
    CHECK(errors.count("no error") == 1);
    CHECK(errors.count("conflict") == 4);
}

TEST_CASE("a refused update keeps the turn for its retry", "[turns]") {
    Shop mesh;
    WriteAsk slow = mesh.sale(3);
    must(mesh.reply(1, mesh.sale(1)));
    slow.options.waited = 50ms;
    REQUIRE(error_of(mesh.reply(3, slow)) == "conflict");
    const CallId rival = mesh.call(1, mesh.sale(1));
    mesh.run(60ms);
    const bool retries = GENERATE(true, false);
    if (retries) {
        slow = mesh.sale(3);
        slow.options.waited = 110ms;
        must(mesh.reply(3, slow));
    }
    CHECK(error_of(mesh.answer<Written>(rival)) == (retries ? "conflict" : "no error"));
}

TEST_CASE("turns survive lost frames and late batches", "[turns]") {
    Shop mesh;
    std::size_t frames = 0;
    mesh.drops = [&](std::size_t, std::size_t, Kind kind) {
        return (kind == Kind::turn_wanted || kind == Kind::turn_told) && ++frames % 7 < 2;
    };
    mesh.delays = [](std::size_t, std::size_t, Kind kind) {
        return kind == Kind::batches ? 120ms : 0ms;
    };
    const auto errors = mesh.at_once([&](std::size_t index) { return mesh.sale(index); });
    CHECK(errors.count("no error") == 1);
    CHECK(errors.count("conflict") == 4);
}

TEST_CASE("a conditional write succeeds right after a cut, and is atomic again after it",
          "[turns]") {
    Shop mesh;
    const std::size_t writer = GENERATE(0U, 1U, 2U, 3U);
    mesh.cut_off({writer});
    for (int sold = 0; sold < 10; ++sold) {
        const BootTime began = mesh.now().boot_time;
        must(mesh.reply(writer, mesh.sale(writer)));
        CHECK(mesh.now().boot_time - began < (sold < 2 ? 2500ms : 100ms));
    }
    mesh.drops = {};
    mesh.run(10s);
    CHECK(mesh.at_once([&](std::size_t index) { return mesh.sale(index); }).count("no error") == 1);
}

TEST_CASE("conditional writes are atomic beside a broken link", "[turns]") {
    Shop mesh;
    const std::size_t one = GENERATE(0U, 1U, 2U);
    const std::size_t other = GENERATE(as<std::size_t>(), 3U, 1U);
    const bool is_one_way = GENERATE(false, true);
    mesh.drops = [=](std::size_t from, std::size_t to, Kind) {
        return from != to &&
               ((from == one && to == other) || (!is_one_way && from == other && to == one));
    };
    for (int round = 0; round < 6; ++round) {
        const std::string key = "seat/" + std::to_string(round);
        const auto errors =
            mesh.at_once([&](std::size_t index) { return WriteAsk{{over(absent(key), index)}}; });
        CHECK(errors.count("no error") == 1);
        CHECK(errors.count("conflict") == 4);
    }
}

TEST_CASE("nodes without a voter still take turns among themselves", "[turns]") {
    Shop mesh;
    mesh.cut_off({3, 4});
    mesh.run(30s);
    const auto errors = mesh.at_once([&](std::size_t index) { return mesh.sale(index); });
    CHECK(errors.count("no error") == 2);
}

TEST_CASE("a node that dies with the turn holds the others up only briefly", "[turns]") {
    Shop mesh;
    WriteAsk outdated{{over(absent(tea), 0)}, {.waited = 1s}};
    REQUIRE(error_of(mesh.reply(4, outdated)) == "conflict");
    mesh.kill(4);
    must(mesh.reply(3, mesh.sale(3)));
}

TEST_CASE("a conditional write of an invalid key is refused at once", "[turns]") {
    Shop mesh;
    const BootTime began = mesh.now().boot_time;
    CHECK_FALSE(mesh.reply(4, WriteAsk{{over(absent(std::string(1000, 'k')), 1)}}));
    CHECK(mesh.now().boot_time - began < 100ms);
}

TEST_CASE("a local write asks no other node, and is refused where it cannot apply", "[turns]") {
    Shop mesh;
    const auto errors = mesh.at_once([&](std::size_t index) {
        WriteAsk write = mesh.sale(index);
        write.options.local = true;
        return write;
    });
    CHECK(errors.count("no error") == 5);
    CHECK(mesh.contests(0).at(0).values.size() == 5);
    CHECK(error_of(mesh.reply(0, WriteAsk{{WriteStep::set(tea, 1)}, {.local = true}})) ==
          "invalid");
    mesh.apply({{"records", Map{{"bank/", Map{{"strict", true}}}}}});
    CHECK(error_of(mesh.reply(0, WriteAsk{{over(absent("bank/a"), 1)}, {.local = true}})) ==
          "invalid");
}

TEST_CASE("an update that lost in a partition stays listed until it is resolved", "[turns]") {
    Shop mesh(GENERATE(Value(Map{{"left", 100}}), Value(100)));
    mesh.sell_on_both_sides();
    const Rival loser = mesh.contests(1).at(0).values.at(1);
    CHECK_FALSE(loser.overwritten);
    const auto next = GENERATE(as<std::string>(), "update", "set", "delete");
    if (next == "update") must(mesh.reply(2, mesh.sale(2)));
    if (next == "set") must(mesh.reply(2, WriteAsk{{WriteStep::set(tea, 7)}}));
    if (next == "delete") must(mesh.reply(2, WriteAsk{{WriteStep::del(tea)}}));
    mesh.run(1s);
    mesh.restart_all();

    const std::vector<Rival> listed = mesh.contests(3).at(0).values;
    REQUIRE(listed.size() == 2);
    CHECK(listed.front().deleted == (next == "delete"));
    CHECK(listed.back().overwritten);
    CHECK(listed.back().value == loser.value);
    CHECK(listed.back().version == loser.version);
    CHECK(listed.back().node == loser.node);
    CHECK(listed.back().written_ms == loser.written_ms);
    CHECK(must(mesh.reply(3, ListAsk{})).entries.size() == (next == "delete" ? 0 : 1));
    const auto findings = must(mesh.reply(3, DiagnoseAsk{})).findings;
    CHECK(std::ranges::count(findings, "writes_overwritten", &Finding::name) == 1);

    const Rival& chosen = GENERATE(true, false) ? listed.front() : listed.back();
    must(mesh.reply(3, ConflictResolveAsk{tea, {.take = chosen.version}}));
    mesh.run(1s);
    const auto entries = must(mesh.reply(0, GetAsk{tea, {}})).entries;
    REQUIRE(entries.size() == (chosen.deleted ? 0 : 1));
    if (!chosen.deleted) CHECK(entries[0].value() == chosen.value);
    CHECK(mesh.contests(0).empty());
}

TEST_CASE("an overwritten value is listed for seven days", "[turns]") {
    Shop mesh;
    mesh.sell_on_both_sides();
    must(mesh.reply(2, mesh.sale(2)));
    mesh.run(1s);
    mesh.skip(7 * 24h - 1min);
    CHECK(mesh.contests(0).size() == 1);
    mesh.skip(2min);
    CHECK(mesh.contests(0).empty());
}

TEST_CASE("plain sets, and patches that agree, leave no conflict behind", "[turns]") {
    Shop mesh;
    const bool patches = GENERATE(true, false);
    must(mesh.reply(0, mesh.sale(0)));
    mesh.run(20ms);
    mesh.at_once([&](std::size_t index) -> WriteAsk {
        return {
            {patches ? WriteStep::patch(tea, Map{{"open", true}}) : WriteStep::set(tea, index)}};
    });
    CHECK(mesh.contests(0).empty() == patches);
    must(mesh.reply(0, WriteAsk{{over(mesh.entry(0), 1)}}));
    CHECK(mesh.contests(0).empty());
}

}  // namespace
}  // namespace starling::node::step_mesh
