// The stored steps and the queries on them, in a mesh of NodeCores with crashes and lost frames.
#include "base/mutant.hpp"
#include "features/causes/service/cause_service.hpp"
#include "node/calls/state.hpp"
#include "tests/node/village.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::node::causes_test {
namespace {

using namespace std::chrono_literals;

struct Shop : Village {
    explicit Shop(std::size_t count) : Village(count) {
        for (std::size_t at = 0; at < count; ++at) await_ready(at);
        run(500ms);
    }

    void await_ready(std::size_t at) {
        REQUIRE(run_until([&] { return node(at).ready(); }));
    }

    void restart(std::size_t at) {
        kill(at);
        start(at);
        await_ready(at);
    }

    std::string begin(std::size_t at, TraceStart step) {
        return ask<TraceContext>(at, TraceBeginAsk{std::move(step)}).value().traceparent;
    }

    void set(std::size_t at, const std::string& key, const WriteOptions& options) {
        REQUIRE(ask<Written>(at, WriteAsk{{WriteStep::set(key, 24)}, options}));
    }

    // Support, pricing and billing act on nodes 0, 1 and 2.
    void complain(const std::string& order) {
        const std::string root = begin(0, {"support", "complaint " + order});
        set(2, "invoice/" + order, {"billing", "offer", begin(1, {"pricing", "discount", root})});
    }

    Explanation why(std::size_t at, const std::string& thing) {
        return ask<Explanation>(at, WhyAsk{{thing}}).value();
    }

    AuditReport audit() { return ask<AuditReport>(0, AuditAsk{}).value(); }

    std::vector<FetchedRecord> rows(Table table) {
        std::vector<FetchedRecord> all;
        shelf(0).scan(table, [&](ByteView key, ByteView value) {
            all.push_back({copy_of(key), copy_of(value)});
        });
        return all;
    }

    void flip_last_byte(Table table, FetchedRecord row) {
        row.value.back() ^= 1U;
        Effects out;
        out.persist(table, row.key, ByteView(row.value));
        shelf(0).take(out);
    }

    std::size_t stored_bytes() {
        std::size_t bytes = 0;
        for (const Table table :
             {Table::cause_chunks, Table::cause_filters, Table::cause_segments}) {
            for (const FetchedRecord& row : rows(table)) bytes += row.key.size() + row.value.size();
        }
        return bytes;
    }
};

std::string agents_in(const Explanation& story) {
    std::string text;
    for (const CauseStep& step : story.steps) text += (text.empty() ? "" : " ") + step.agent;
    return text;
}

TEST_CASE("a story survives restarts, a partition and the loss of a node", "[node][causes]") {
    Shop mesh(3);
    mesh.complain("1");
    mesh.complain("2");
    mesh.run(300ms);
    for (std::size_t at = 0; at < 3; ++at) {
        const Explanation story = mesh.why(at, "invoice/1");
        REQUIRE(agents_in(story) == "support pricing billing");
        CHECK(story.steps.front().reason == "complaint 1");
        CHECK(story.steps.back().what == "set invoice/1");
        CHECK((story.is_complete() && story.unanswered.empty()));
        CHECK(agents_in(mesh.why(at, story.steps.front().trace)) == agents_in(story));
    }
    CHECK(mesh.why(0, "nothing").steps.empty());

    for (std::size_t at = 0; at < 3; ++at) mesh.restart(at);
    mesh.run(1s);
    CHECK(agents_in(mesh.why(1, "invoice/1")) == "support pricing billing");

    mesh.deaf = {1};
    const Explanation cut_off = mesh.why(0, "invoice/2");
    REQUIRE(agents_in(cut_off) == "support pricing billing");
    CHECK(cut_off.steps[1].source == StepSource::copy);
    REQUIRE(cut_off.unanswered.size() == 1);
    CHECK(cut_off.unanswered.front().node == mesh.id(1).hex());

    mesh.kill(1);
    CHECK(agents_in(mesh.why(2, "invoice/2")) == "support pricing billing");
}

TEST_CASE("a crash loses buffered steps, and the live value still explains itself",
          "[node][causes]") {
    Shop mesh(1);
    mesh.set(0, "invoice", {"billing", "offer", mesh.begin(0, {"support", "complaint"})});
    mesh.restart(0);
    const Explanation story = mesh.why(0, "invoice");
    REQUIRE(agents_in(story) == "billing");
    CHECK(story.steps.front().source == StepSource::record);
    CHECK(story.steps.front().reason == "offer");
    CHECK(story.missing.size() == 1);
}

bool lists_a_late_cause_first() {
    Shop mesh(1);
    const std::string trace(32, 'a');
    const std::string step(16, 'b');
    mesh.set(0, "invoice", {"billing", "offer", "00-" + trace + "-" + step + "-01"});
    mesh.run(10ms);
    REQUIRE(mesh.ask<TraceContext>(0, TraceBeginAsk{{"support", "late", trace}, step}));
    return agents_in(mesh.why(0, "invoice")) == "support billing";
}

TEST_CASE("a cause is listed before its effect although its time is later", "[node][causes]") {
    CHECK(lists_a_late_cause_first());
}

TEST_CASE("the map counts influences, and names agents that share keys", "[node][causes]") {
    Shop mesh(3);
    mesh.complain("1");
    mesh.complain("2");
    mesh.set(0, "invoice/1", {"support"});
    const CauseMap map = mesh.ask<CauseMap>(1, CauseMapAsk{}).value();
    REQUIRE(map.influences.size() == 2);
    CHECK(map.influences[0].from + ">" + map.influences[0].to == "pricing>billing");
    CHECK(map.influences[1].count == 2);
    REQUIRE(map.shared.size() == 1);
    CHECK(map.shared.front().keys == std::vector<std::string>{"invoice/1"});
}

TEST_CASE("the map reads only the newest segments, and says so", "[node][causes]") {
    Shop mesh(1);
    mesh.causes_bytes = 128U << 10U;  // a segment has 8 KiB
    mesh.restart(0);
    const auto fill = [&](int segments) {
        for (int each = 1; each <= 30 * segments; ++each) {
            mesh.begin(0, {"ann", std::string(250, 'x')});
            if (each % 30 == 0) mesh.run(300ms);
        }
        return mesh.ask<CauseMap>(0, CauseMapAsk{}).value();
    };
    const CauseMap whole = fill(5);
    CHECK(whole.steps == 150);
    CHECK_FALSE(whole.truncated);
    const CauseMap newest = fill(6);
    CHECK(newest.steps < 330);
    CHECK(newest.truncated);
}

TEST_CASE("steps stay within their budget at ten times its volume, and expire", "[node][causes]") {
    Shop mesh(1);
    mesh.causes_bytes = 128U << 10U;
    mesh.restart(0);
    const std::string reason(250, 'x');
    std::vector<std::string> traces;
    for (std::size_t bytes = 0; bytes < 10 * mesh.causes_bytes; bytes += 50 * reason.size()) {
        for (int each = 1; each < 50; ++each) mesh.call(0, TraceBeginAsk{{"ann", reason}});
        traces.push_back(mesh.begin(0, {"ann", reason}));
        mesh.skip(CauseService::flush_after);
        REQUIRE(mesh.stored_bytes() <= mesh.causes_bytes);
        if (traces.size() == 50) mesh.restart(0);
    }
    CHECK(mesh.stored_bytes() > mesh.causes_bytes / 2);
    CHECK(mesh.why(0, traces.front()).steps.empty());
    CHECK(agents_in(mesh.why(0, traces[traces.size() - 4])) == "ann");
    CHECK(mesh.audit().problems.empty());
    mesh.skip(limits::causes_kept + 1h);
    CHECK(mesh.rows(Table::cause_chunks).empty());
}

TEST_CASE("a node with a budget of 0 stores no steps", "[node][causes]") {
    Shop mesh(1);
    mesh.causes_bytes = 0;
    mesh.restart(0);
    mesh.set(0, "invoice", {"billing", "offer", mesh.begin(0, {"support", "complaint"})});
    mesh.run(300ms);
    CHECK(mesh.stored_bytes() == 0);
}

TEST_CASE("the audit names a changed batch, a missing one and damaged steps", "[node][causes]") {
    Shop mesh(1);
    for (const char* key : {"a", "b", "c"}) mesh.set(0, key, {"ann"});
    const AuditReport intact = mesh.audit();
    CHECK(intact.problems.empty());
    CHECK(intact.steps == 3);
    REQUIRE(intact.chains.size() == 1);
    const std::vector<FetchedRecord> batches = mesh.rows(Table::batches);
    CHECK(intact.chains.front().batches == batches.size());

    std::string expected;
    SECTION("a signature") {
        mesh.flip_last_byte(Table::batches, batches.at(1));
        expected = "does not match its signature";
    }
    SECTION("a gap") {
        Effects out;
        out.erase(Table::batches, batches.at(1).key);
        mesh.shelf(0).take(out);
        expected = "is missing";
    }
    SECTION("a chunk") {
        mesh.flip_last_byte(Table::cause_chunks, mesh.rows(Table::cause_chunks).at(0));
        expected = "of the steps is damaged";
    }
    const AuditReport report = mesh.audit();
    REQUIRE(report.problems.size() == 1);
    CHECK_THAT(report.problems.front(), Catch::Contains(expected));
}

TEST_CASE("invalid requests about causes are refused", "[node][causes]") {
    Shop mesh(1);
    CHECK(mesh.ask<Explanation>(0, WhyAsk{}).error().name == "invalid");
    CHECK(mesh.ask<Explanation>(0, WhyAsk{{"key", "7"}}).error().name == "invalid");
    CHECK(mesh.ask<TraceContext>(0, TraceBeginAsk{}).error().name == "invalid");
    CHECK(mesh.ask<TraceContext>(0, TraceBeginAsk{{"ann", "why"}, "zz"}).error().name == "invalid");
}

#ifdef STARLING_MUTANTS
bool notices_damage_in(Table table) {
    Shop mesh(1);
    mesh.set(0, "invoice", {"billing"});
    mesh.run(300ms);
    mesh.flip_last_byte(table, mesh.rows(table).back());
    return !mesh.audit().problems.empty();
}

bool has_story_after_restart(Duration delay) {
    Shop mesh(1);
    mesh.set(0, "invoice", {"billing"});
    mesh.run(delay);
    mesh.restart(0);
    const Explanation story = mesh.why(0, "invoice");
    const bool was_stored = delay > CauseService::flush_after;
    return story.steps.size() == 1 && was_stored == (story.steps[0].source == StepSource::node);
}

bool keeps_a_small_budget() {
    Shop mesh(1);
    mesh.causes_bytes = 64U << 10U;
    mesh.restart(0);
    for (int each = 0; each < 500; ++each) mesh.begin(0, {"ann", std::string(250, 'x')});
    return mesh.stored_bytes() <= mesh.causes_bytes;
}

bool has_steps_of_a_dead_node() {
    Shop mesh(3);
    mesh.complain("1");
    mesh.run(300ms);
    mesh.kill(1);
    return agents_in(mesh.why(0, "invoice/1")) == "support pricing billing";
}

void expect_to_find(std::uint32_t mutant, bool (*holds)()) {
    INFO("mutant " << mutant);
    CHECK(holds());
    choose_mutant(mutant);
    const bool held = holds();
    choose_mutant(0);
    CHECK_FALSE(held);
}

TEST_CASE("the tests of causes find their mutants", "[node][causes]") {
    expect_to_find(381, [] { return notices_damage_in(Table::cause_chunks); });
    expect_to_find(382, [] { return has_story_after_restart(300ms); });
    expect_to_find(383, keeps_a_small_budget);
    expect_to_find(384, lists_a_late_cause_first);
    expect_to_find(385, [] { return has_story_after_restart(0ms); });
    expect_to_find(386, [] { return notices_damage_in(Table::batches); });
    expect_to_find(387, has_steps_of_a_dead_node);
}
#endif

}  // namespace
}  // namespace starling::node::causes_test
