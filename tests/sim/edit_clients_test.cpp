// Each invariant of the clients that edit and watch is broken once on purpose.
#include "base/value_codec.hpp"
#include "sim/clients/edit_load.hpp"
#include "sim/clients/watch_load.hpp"
#include "tests/sim/desk.hpp"

#include <catch2/catch.hpp>

#include <string>

namespace starling::sim::edit_clients_test {
namespace {

Entry sum_of(const std::string& key, std::int64_t sum) {
    Entry entry;
    entry.key = key;
    entry.type = KeyType::counter;
    entry.sum = sum;
    return entry;
}

Entry set_of(const std::string& key, const std::vector<Value>& elements) {
    Entry entry;
    entry.key = key;
    entry.type = KeyType::set;
    entry.values = elements;
    return entry;
}

const std::vector<NodeId>& hosts() {
    static const std::vector<NodeId> ids = {NodeId{{1}}, NodeId{{2}}};
    return ids;
}

// Node 1 committed one batch a second before it lost its disk.
struct OneLoss {
    OneLoss() : lost(plan(), hosts()) {
        lost.on_traced(0, {Event::batch_committed, 4, {hosts().front().prefix(), 1, 1, 7}}, 9s);
        lost.on_fault(plan().faults.front(), Phase::begins, 10s);
    }

    static const Plan& plan() {
        static const Plan with_loss = [] {
            Plan plan;
            plan.faults.resize(1);
            plan.faults.front().kind = FaultKind::lose_disk;
            return plan;
        }();
        return with_loss;
    }

    LostWrites lost;
};

LoadSetup setup_with(const LostWrites& lost) {
    LoadSetup setup = setup_of(100'000, 200ms);
    setup.lost = &lost;
    return setup;
}

// Writes for a while, each acknowledged; the first add, the first insertion that was not removed
// and the first removal are remembered.
struct Editor {
    Findings findings;
    OneLoss loss;
    EditLoad load;
    Desk desk;
    std::uint32_t writer;
    std::size_t answered = 0;
    std::map<std::string, std::int64_t> sums;
    std::map<std::string, std::set<std::string>> present;
    std::optional<std::pair<std::string, std::string>> removed;

    // `host`: on whose node all is acknowledged, in one batch that a disk may have held alone.
    explicit Editor(std::uint32_t host = 1) : load(setup_with(loss.lost), findings), writer(host) {
        while (load.next_time() && *load.next_time() < 10s) {
            load.act(*load.next_time(), desk);
            const auto writes = desk.all_of<node::WriteAsk>();
            for (; answered < writes.size(); ++answered) take(writes[answered]);
        }
        run(load, desk, 10s);
    }

    void take(const Asked& asked) {
        Decoder decoder;
        const auto ask = node::request_from<node::WriteAsk>(decoder, asked.request);
        const WriteStep& step = ask->steps.at(0);
        const auto* text = step.value.as<std::string>();
        const std::string value = text != nullptr ? *text : "";
        if (step.action == WriteAction::add) sums[step.key] += step.amount;
        if (step.action == WriteAction::insert) present[step.key].insert(value);
        if (step.action == WriteAction::put) present[step.key] = {value};
        if (step.action == WriteAction::erase) present[step.key].clear();
        if (step.action == WriteAction::remove) present[step.key].erase(value);
        answer(load, asked, Written{detail::text_of({hosts().at(writer), Boot{7}, 1}), 1});
    }

    [[nodiscard]] EntryPage page() const {
        EntryPage page;
        for (const auto& [key, sum] : sums) page.entries.push_back(sum_of(key, sum));
        for (const auto& [key, values] : present) {
            page.entries.push_back(set_of(key, {values.begin(), values.end()}));
        }
        return page;
    }

    Names told(const EntryPage& first, const EntryPage& second) {
        const auto lists = desk.all_of<node::ListAsk>();
        answer(load, lists.at(0), first);
        answer(load, lists.at(1), second);
        load.conclude(11s);
        return broken(findings);
    }
};

TEST_CASE("edits that are as they were acknowledged break nothing", "[sim][edit_load]") {
    Editor editor;
    CHECK(editor.told(editor.page(), editor.page()).empty());
    CHECK(editor.findings.results().at("deleted_stays_deleted").checks == 0);
}

TEST_CASE("a sum that the acknowledged adds do not make is found", "[sim][edit_load]") {
    Editor editor;
    editor.sums.begin()->second += 1;
    CHECK(editor.told(editor.page(), editor.page()) == Names{"counters_add_up"});
}

TEST_CASE("what was inserted and is gone is found", "[sim][edit_load]") {
    Editor editor;
    for (auto& [key, values] : editor.present) values.clear();
    CHECK(editor.told(editor.page(), editor.page()) == Names{"inserted_stays"});
}

TEST_CASE("edits that were on a lost disk alone may be gone", "[sim][edit_load]") {
    Editor editor(0);
    CHECK(editor.told({}, {}).empty());
}

TEST_CASE("edits that were on a lost disk alone are the same everywhere", "[sim][edit_load]") {
    Editor editor(0);
    CHECK(editor.told({}, editor.page()) == Names{"edits_agree"});
}

TEST_CASE("nodes that hold different sums are found", "[sim][edit_load]") {
    Editor editor;
    const auto right = editor.page();
    editor.sums.begin()->second += 1;
    CHECK(editor.told(right, editor.page()) == Names{"counters_add_up", "edits_agree"});
}

// ---- watches

// Each of two watches is told these changes and then that it caught up; the nodes list the key.
Names watch_of(const std::vector<StateChange>& changes, bool catches_up) {
    Findings findings;
    WatchLoad load(setup_of(1000, 1s), findings);
    Desk desk;
    run(load, desk, 10s);
    for (const Asked& watch : desk.all_of<node::WatchAsk>()) {
        for (const StateChange& change : changes) answer(load, watch, change, false);
        StateChange last;
        last.phase = starling::Phase::caught_up;
        if (catches_up) answer(load, watch, last, false);
    }
    for (const Asked& list : desk.all_of<node::ListAsk>()) {
        EntryPage page;
        page.entries.push_back(sum_of("hits", 7));
        answer(load, list, page);
    }
    load.conclude(11s);
    return broken(findings);
}

StateChange changed_to(std::int64_t sum) {
    StateChange change;
    change.phase = starling::Phase::change;
    change.entry = sum_of("hits", sum);
    return change;
}

TEST_CASE("a watch that saw every change breaks nothing", "[sim][watch_load]") {
    CHECK(watch_of({changed_to(3), changed_to(7)}, true).empty());
}

TEST_CASE("a watch that missed a change is found", "[sim][watch_load]") {
    CHECK(watch_of({changed_to(3)}, true) == Names{"watches_miss_nothing"});
}

// The key has the lasting winner 1 and the loser 2. The node's clock shows 5,000 ms.
struct WatchedConflict {
    std::uint64_t deadline_ms = 0;  // of the loser; 0 if the node no longer stores it
    std::vector<Value> watched{1, 2};
    std::vector<Value> listed{1};
    bool is_removed_after_listing = false;
};

std::string violation_in(const WatchedConflict& conflict) {
    Findings findings;
    WatchLoad load(setup_of(1000, 1s), findings);
    Desk desk;
    desk.host_count = 1;
    desk.wall = WallTime{5s};
    if (conflict.deadline_ms != 0) desk.siblings.emplace_back(value_bytes(2), conflict.deadline_ms);
    const auto change_with = [](const std::vector<Value>& values) {
        StateChange change;
        change.phase = starling::Phase::change;
        change.entry.key = "k";
        change.entry.values = values;
        change.entry.conflicted = values.size() > 1;
        return change;
    };
    run(load, desk, 1s);
    const Asked watch = desk.all_of<node::WatchAsk>().at(0);
    answer(load, watch, change_with(conflict.watched), false);
    run(load, desk, 10s);
    EntryPage page;
    page.entries.push_back(change_with(conflict.listed).entry);
    answer(load, desk.all_of<node::ListAsk>().at(0), page);
    if (conflict.is_removed_after_listing) answer(load, watch, change_with({1}), false);
    load.conclude(11s);
    return findings.results().at("watches_miss_nothing").first.value_or(Violation{}).what;
}

TEST_CASE("a watch may show an expired losing value only until its removal", "[sim][watch_load]") {
    const std::string extra = "another picture of k: the watch shows [1, 2], the node lists [1]";
    CHECK(violation_in({.deadline_ms = 5000}).empty());
    CHECK(violation_in({.deadline_ms = 5001}) == extra);
    CHECK(violation_in({.deadline_ms = 0}) == extra);
    CHECK_FALSE(violation_in({.deadline_ms = 5000, .listed = {3}}).empty());
}

TEST_CASE("a losing value with a deadline may be removed after the listing", "[sim][watch_load]") {
    CHECK(violation_in({.deadline_ms = 9000, .listed = {1, 2}, .is_removed_after_listing = true})
              .empty());
    CHECK(violation_in({.deadline_ms = 9000, .watched = {1}, .listed = {1, 2}}) ==
          "another picture of k: the watch shows [1], the node lists [1, 2]");
}

TEST_CASE("a watch that is never told it caught up is found", "[sim][watch_load]") {
    CHECK(watch_of({changed_to(7)}, false) == Names{"watches_catch_up"});
}

}  // namespace
}  // namespace starling::sim::edit_clients_test
