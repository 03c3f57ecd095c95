// starling/state.hpp, and what a node does with it.
#include "tests/consumer/behaviour/check.hpp"
#include <starling/starling.hpp>

namespace behaviour {
namespace {

using namespace std::chrono_literals;
using namespace starling;

std::string_view text_of(KeyType type) {
    switch (type) {
        case KeyType::last_writer:
            return "lww";
        case KeyType::multi_value:
            return "mv";
        case KeyType::counter:
            return "counter";
        case KeyType::set:
            return "set";
    }
    return {};
}

std::string_view text_of(WriteAction action) {
    switch (action) {
        case WriteAction::put:
            return "put";
        case WriteAction::erase:
            return "erase";
        case WriteAction::add:
            return "add";
        case WriteAction::insert:
            return "insert";
        case WriteAction::remove:
            return "remove";
    }
    return {};
}

void use_steps() {
    std::string actions;
    for (const WriteStep& step :
         {WriteStep::set("a", 1), WriteStep::set("a", 1, KeyType::multi_value), WriteStep::del("a"),
          WriteStep::add("a", -1), WriteStep::insert("a", "e"), WriteStep::remove("a", "e")}) {
        actions += std::string(text_of(step.action)) + "," + std::string(text_of(step.type)) + ";";
    }
    check(actions.starts_with("put,lww;put,mv;erase,"), "steps are what made them");
    for (const auto type :
         {KeyType::last_writer, KeyType::multi_value, KeyType::counter, KeyType::set}) {
        check(name_of(type) == text_of(type), "a type of keys has its name");
    }
}

void use_defaults() {
    check(WriteOptions{}.copies == 0 && WriteOptions{}.within == 4s, "WriteOptions' defaults");
    Entry set;
    set.type = KeyType::set;
    set.values = {1, 2};
    check(set.value() == Value(Value::List{1, 2}), "the value of a set is its elements");
}

void write_all(Node& node) {
    const auto plain = node.set("stock/a", 6).wait();
    check(plain && plain->copies == 1 && !plain->version.empty(), "a value is written");
    const Written told = must(
        node.set("stock/b", "six", {.agent = "ann", .reason = "recount", .trace = "t"}).wait(1s),
        "set");
    Pending<Written> steps = node.write({WriteStep::set("both/a", Value::List{1}),
                                         WriteStep::set("both/b", 2, KeyType::multi_value)});
    check(steps.wait().has_value() && told.copies >= 1, "steps are written together");
    check(node.write({WriteStep::set("stock/c", 1)}, {.agent = "ann"}).wait().has_value(),
          "steps take options");
    check(node.add("sold", 3).wait() && node.add("sold", -1, {.agent = "ann"}).wait(), "add");
    check(node.insert("tags", "red").wait() && node.insert("tags", "blue", {}).wait(), "insert");
    check(node.remove("tags", "red").wait() && !node.remove("tags", "red", {}).wait(), "remove");
    check(node.del("stock/c", {.reason = "gone"}).wait() && !node.del("stock/c").wait(), "del");
    const auto refused = node.set(std::string(300, 'k'), 1).wait();
    check(!refused && refused.error().code == ErrorCode::invalid &&
              refused.error().changed == Changed::no,
          "a key that is too long is refused");
}

void read_all(const Node& node) {
    const EntryPage page = must(node.get("stock/b").wait(), "get");
    check(page.entries.size() == 1 && !page.more, "a key holds one entry");
    const Entry& entry = page.entries.at(0);
    check(entry.value() == "six" && entry.agent == "ann" && entry.reason == "recount" &&
              entry.trace == "t" && entry.node == node.id() && entry.written_ms > 0,
          "an entry says who wrote it and why");
    const auto sold = node.get("sold", KeyType::counter).wait();
    check(sold && sold->entries.at(0).sum == 2 && sold->entries[0].value() == 2, "a counter adds");
    const auto tags = node.get("tags").wait();
    check(tags && tags->entries.at(0).values == std::vector<Value>{"blue"}, "a set has elements");
    check(node.get("stock/c").wait()->entries.empty(), "a deleted key holds nothing");
    const auto all = node.list("").wait();
    check(all && all->entries.size() == 6, "every key is listed");
    const auto rest = node.list("stock/", "stock/a").wait();
    check(rest && rest->entries.size() == 1, "a listing goes on behind a key");
    const auto first = node.list("stock/", {}, 1).wait();
    check(first && first->entries.size() == 1 && first->more, "a listing has pages");
}

void watch_all(Node& node) {
    int current = 0;
    int changes = 0;
    bool caught_up = false;
    Result<Watch> watch = node.watch("stock/", [&](const StateChange& change) {
        current += change.phase == Phase::current ? 1 : 0;
        changes += change.phase == Phase::change ? 1 : 0;
        caught_up = caught_up || change.phase == Phase::caught_up;
    });
    check(watch.has_value(), "a prefix is watched");
    for (int turn = 0; turn < 100 && !caught_up; ++turn) node.poll(50ms);
    check(node.set("stock/a", 7).wait().has_value(), "a watched key is written");
    for (int turn = 0; turn < 100 && changes == 0; ++turn) node.poll(50ms);
    check(current == 2 && caught_up && changes == 1, "a watch tells what is, then what changes");

    const auto later = node.watch("stock/", {}, WatchFrom::now);
    const auto all = node.watch("none/", Node::StateHandler(), WatchFrom::current);
    const auto least = node.watch("none/");
    check(least && later && all && later->id() != all->id(), "watches without a handler have ids");
    check(node.del("stock/a").wait().has_value(), "a watched key is deleted");
    for (int turn = 0; turn < 100; ++turn) {
        const std::optional<NodeEvent> event = node.next_event(50ms);
        if (!event || event->watch != later->id()) continue;
        const auto* change = std::get_if<StateChange>(&event->what);
        if (change == nullptr || change->phase != Phase::change) continue;
        check(change->removed && change->entry.key == "stock/a", "a removal names its key");
        return;
    }
    check(false, "a watch without a handler gives events");
}

}  // namespace

void use_state() {
    use_steps();
    use_defaults();
    const Scratch scratch;
    auto node = must(Node::open({.data_dir = scratch.file("ann")}), "open");
    write_all(node);
    read_all(node);
    watch_all(node);
}

}  // namespace behaviour
