// The queue of a slot: what is handed out, and what its checkpoints say.
#include "node/services/groups/delivery/slot_queue.hpp"

#include "base/rng.hpp"
#include "node/services/groups/records/checkpoints.hpp"
#include "tests/support/checks.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>
#include <vector>

namespace starling::node::slot_queue_test {
namespace {

using namespace std::chrono_literals;
using State = QueuedEvent::State;
using Numbers = std::vector<std::uint64_t>;

constexpr BootTime now{1h};

constexpr std::uint64_t published_ms = 1000;

QueueKey key_of(std::uint64_t counter, std::uint64_t node = 1) {
    return {HybridTime::of(published_ms, 0), {node, Boot{1}, counter}};
}

QueuedEvent event_at(std::uint64_t number, const QueueKey& key, std::uint64_t subject) {
    QueuedEvent event;
    event.key = key;
    event.number = number;
    event.subject = subject;
    return event;
}

// The counters of what can be handled now.
Numbers taken(SlotQueue& queue, std::size_t most, BootTime time = now) {
    Numbers numbers;
    for (const QueueKey& key : queue.take(most, {}, time)) numbers.push_back(key.place.counter);
    REQUIRE_THAT(broken_in(queue), Catch::Equals(""));
    return numbers;
}

TEST_CASE("events of a subject go one by one, others beside them", "[node][groups]") {
    SlotQueue queue;
    for (std::uint64_t i = 1; i <= 6; ++i) queue.look(event_at(i, key_of(i), i % 2), false);
    CHECK(taken(queue, 1) == Numbers{1});
    CHECK(taken(queue, 1) == Numbers{2});
    CHECK(taken(queue, 1).empty());
    queue.mark(key_of(1), State::reported);
    CHECK(taken(queue, 2) == Numbers{3, 5});  // together, in their order
    queue.put_back(key_of(2), now + 5s);
    CHECK(taken(queue, 1).empty());
    CHECK(queue.next_due(now) == now + 5s);
    CHECK(taken(queue, 1, now + 5s) == Numbers{2});
}

// Finishes one event of node 1 and returns the next checkpoint.
Checkpoint after_finishing(const Checkpoint& before, std::uint64_t boot) {
    SlotQueue queue;
    const QueueKey key{HybridTime::of(published_ms, 0), {1, Boot{boot}, 5}};
    queue.look(event_at(1, key, 0), false);
    queue.mark(key, State::finished);
    return queue.after(before, true);
}

TEST_CASE("a checkpoint does not skip late events of a boot whose disk was lost",
          "[node][groups]") {
    Checkpoint checkpoint = after_finishing({}, 3);
    CHECK(checkpoint.has({1, Boot{3}, 5}, published_ms, 0));
    CHECK_FALSE(checkpoint.has({1, Boot{2}, 1}, published_ms, 0));
    checkpoint = after_finishing(checkpoint, 2);
    CHECK(checkpoint.has({1, Boot{2}, 5}, published_ms, 0));
    CHECK_FALSE(checkpoint.has({1, Boot{2}, 6}, published_ms, 0));
    for (std::uint64_t boot = 4; boot < 50; ++boot) checkpoint = after_finishing(checkpoint, boot);
    CHECK(checkpoint.floors.size() == 8);
    CHECK(checkpoint.has({1, Boot{2}, 5}, published_ms, 0));
}

TEST_CASE("a checkpoint of an earlier release still covers all earlier boots", "[node][groups]") {
    const Checkpoint checkpoint = after_finishing({0, {{1, Boot{9}, 1}}, {}, {}}, 2);
    CHECK(checkpoint.has({1, Boot{5}, 100}, published_ms, 0));
    CHECK_FALSE(checkpoint.has({1, Boot{9}, 2}, published_ms, 0));
}

TEST_CASE("an earlier event waits while its subject is in flight", "[node][groups]") {
    const std::size_t batch = GENERATE(1U, 8U);
    SlotQueue queue;
    queue.look(event_at(0, key_of(7, 2), 0), false);
    REQUIRE(taken(queue, batch) == Numbers{7});
    queue.look(event_at(1, key_of(1), 0), false);
    queue.look(event_at(2, key_of(2), 1), false);
    CHECK(taken(queue, batch) == Numbers{2});
    CHECK(taken(queue, batch).empty());

    SECTION("and then until the keys that were set are committed") {
        queue.mark(key_of(7, 2), State::reported);
        queue.hold_subject(key_of(7, 2));
        CHECK(taken(queue, batch).empty());
        queue.mark(key_of(7, 2), State::finished);
        CHECK(taken(queue, batch).empty());
        queue.drop(key_of(7, 2));
    }
    SECTION("but not for a commit without keys") {
        queue.mark(key_of(7, 2), State::reported);
    }
    SECTION("but not for a retry") {
        queue.put_back(key_of(7, 2), now + 5s);
    }
    CHECK(taken(queue, batch) == Numbers{1});
    CHECK(taken(queue, batch, now + 5s).empty());
}

TEST_CASE("an event in flight blocks its subject from beyond the window", "[node][groups]") {
    SlotQueue queue;
    queue.look(event_at(0, key_of(1, 2), 0), false);
    REQUIRE(taken(queue, 1) == Numbers{1});
    for (std::uint64_t i = 1; i <= 2 * SlotQueue::window; ++i) {
        queue.look(event_at(i, key_of(i), 0), false);
    }
    CHECK(taken(queue, 1).empty());
}

// The owner of a slot, with a log that it reads as a node does.
struct LogReader {
    void catch_up() {
        cursor = std::min(cursor, queue.left_out().value_or(cursor));
        for (; cursor < subjects.size(); ++cursor) {
            const QueuedEvent event = event_at(cursor, key_of(cursor + 1), subjects[cursor]);
            queue.look(event, is_done(event));
        }
        queue.looked_up_to(cursor);
    }

    [[nodiscard]] bool is_done(const QueuedEvent& event) const {
        return checkpoint.has(event.key.place, published_ms, event.subject);
    }

    // Finishes whatever it can, but puts the events of subjects up to `blocked` back for an hour.
    void work(std::uint64_t blocked, BootTime time = now) {
        for (int idle = 0; idle < 3; ++idle) {
            catch_up();
            for (const QueueKey& key : queue.take(128, checkpoint, time)) {
                idle = 0;
                if (queue.find(key)->subject <= blocked) {
                    queue.put_back(key, time + 1h);
                    continue;
                }
                queue.mark(key, State::finished);
                handled.push_back(key.place.counter);
            }
            checkpoint = queue.after(checkpoint, true);
            queue.drop_done([&](const QueuedEvent& event) { return is_done(event); });
            largest = std::max(largest, queue.size());
            REQUIRE_THAT(broken_in(queue), Catch::Equals(""));
        }
    }

    Numbers subjects;  // the log
    std::uint64_t cursor = 0;
    SlotQueue queue;
    Checkpoint checkpoint;
    Numbers handled;
    std::size_t largest = 0;
};

TEST_CASE("a blocked subject delays no other, however many events follow", "[node][groups]") {
    LogReader reader;
    const std::uint64_t blocked = GENERATE(1U, 3U);
    Numbers others;
    for (std::uint64_t i = 1; i <= 3 * SlotQueue::room; ++i) {
        reader.subjects.push_back(i % 16 == 0 ? 100 + i : 1 + i % blocked);
        if (i % 16 == 0) others.push_back(i);
    }
    reader.work(blocked);
    CHECK(reader.handled == others);
    CHECK(reader.largest <= 2 * SlotQueue::room + 1);
    CHECK(reader.checkpoint.held.size() == blocked);
    CHECK(reader.checkpoint.done.size() < 10);

    if (GENERATE(false, true)) {  // another node takes the slot
        reader.queue.clear();
        reader.cursor = 0;
    }
    reader.work(0, now + 2h);
    std::map<std::uint64_t, std::uint64_t> last;  // by subject
    CHECK(std::ranges::all_of(reader.handled, [&](std::uint64_t counter) {
        return std::exchange(last[reader.subjects[counter - 1]], counter) < counter;
    }));
    CHECK(reader.handled.size() == reader.subjects.size());
    CHECK(reader.checkpoint.held.empty());
    CHECK(reader.checkpoint.done.empty());
}

TEST_CASE("more blocked subjects than can be held keep the checkpoint bounded", "[node][groups]") {
    LogReader reader;
    for (std::uint64_t i = 1; i <= 4 * SlotQueue::window; ++i) reader.subjects.push_back(i);
    reader.work(SlotQueue::held_max + 1);
    CHECK(reader.checkpoint.held.size() <= SlotQueue::held_max);
    CHECK(reader.checkpoint.done.size() == SlotQueue::window);
    reader.work(SlotQueue::held_max, now + 2h);
    CHECK(reader.handled.size() == reader.subjects.size() - SlotQueue::held_max);
}

TEST_CASE("a full queue looks at the rest later", "[node][groups]") {
    constexpr std::uint64_t all = SlotQueue::room + 100;
    constexpr std::uint64_t early = 3000;
    SlotQueue queue;
    for (std::uint64_t i = 1; i <= all; ++i) queue.look(event_at(i, key_of(i), i), false);
    CHECK(queue.size() == SlotQueue::room);
    CHECK_FALSE(queue.left_out());
    const auto is_early = [](const QueuedEvent& event) { return event.number <= early; };
    queue.drop_done(is_early);
    REQUIRE(queue.left_out() == SlotQueue::room + 1);
    for (std::uint64_t i = 1; i <= all; ++i) queue.look(event_at(i, key_of(i), i), i <= early);
    CHECK(queue.size() == all - early);
    CHECK_THAT(broken_in(queue), Catch::Equals(""));
}

// A queue with random events of three writers, and all that it must know about them.
struct FullWalk {
    explicit FullWalk(std::uint64_t seed) : rng(seed, 0) {
        for (std::uint64_t i = 1; i <= 600; ++i) {
            const QueueKey key{HybridTime::of(published_ms + i, 0), {1 + rng.below(3), Boot{1}, i}};
            const QueuedEvent event = event_at(i, key, 1 + rng.below(30));
            queue.look(event, false);
            open[key.place] = event;
            seen[{key.place.node, key.place.boot}] = key.place;
        }
    }

    // Finishes most of a batch. Returns the checkpoint that a walk over all events gives.
    Checkpoint work(const Checkpoint& before, BootTime time) {
        Checkpoint next = before;
        for (const QueueKey& key : queue.take(1 + rng.below(40), before, time)) {
            if (rng.chance(1, 10)) {
                queue.put_back(key, time + 5s);
                continue;
            }
            queue.mark(key, State::finished);
            next.finish(key.place, open.extract(key.place).mapped().subject);
        }
        std::vector<SubjectPlace> unfinished;
        for (const auto& [place, event] : open) unfinished.push_back({place, event.subject});
        raise_floors(next, seen, unfinished, SlotQueue::held_max);
        drop_covered(next);
        return next;
    }

    Rng rng;
    SlotQueue queue;
    std::map<Floor, QueuedEvent> open;
    LastOfOrigins seen;
};

TEST_CASE("a commit that walks only the front of the queue equals one that walks all of it",
          "[node][groups]") {
    FullWalk all(GENERATE(range(std::uint64_t{1}, std::uint64_t{11})));
    Checkpoint checkpoint;
    for (BootTime time = now; !all.open.empty(); time += 1s) {
        const Checkpoint wanted = all.work(checkpoint, time);
        checkpoint = all.queue.after(checkpoint, true);
        REQUIRE(encoded(checkpoint) == encoded(wanted));
        for (const QueueKey& key : all.queue.named_by(checkpoint)) {
            if (!all.open.contains(key.place)) all.queue.drop(key);
        }
        REQUIRE(all.queue.size() == all.open.size());
    }
    CHECK_THAT(broken_in(all.queue), Catch::Equals(""));
}

// Two nodes get the same events in different orders and own the slot in turns.
struct Turns {
    static constexpr std::uint64_t writers = 3;
    static constexpr std::uint64_t of_each = 30;

    static std::uint64_t subject_at(const Floor& place) {
        return 1 + place.counter % 4 + 10 * place.node;
    }

    struct Owner {
        SlotQueue queue;
        std::vector<Floor> order;
        std::size_t arrived = 0;
    };

    explicit Turns(std::uint64_t seed) : rng(seed, 7) {
        for (Owner& owner : owners) {  // each writer's own order stands
            std::array<std::uint64_t, writers> sent{};
            while (owner.order.size() < writers * of_each) {
                const std::uint64_t writer = rng.below(writers);
                if (sent[writer] == of_each) continue;
                owner.order.push_back({writer, Boot{1}, ++sent[writer]});
            }
        }
    }

    [[nodiscard]] bool are_over() const { return finished.size() == writers * of_each; }

    void arrive(Owner& owner) {
        if (owner.arrived == owner.order.size()) return;
        const Floor place = owner.order[owner.arrived];
        const QueuedEvent event =
            event_at(owner.arrived++, key_of(place.counter, place.node), subject_at(place));
        owner.queue.look(event, agreed.has(place, published_ms, event.subject));
    }

    void handle(SlotQueue& queue) {
        for (const QueueKey& key : queue.take(1 + rng.below(3), agreed, now + 1ms * ++steps)) {
            if (rng.below(4) == 0) {
                queue.put_back(key, now + 1ms * static_cast<int>(steps + rng.below(2) * 60));
                continue;
            }
            CHECK(finished.insert(key.place).second);
            queue.mark(key, State::finished);
        }
        agreed = queue.after(agreed, true);
        const auto is_done = [&](const QueuedEvent& event) {
            return agreed.has(event.key.place, published_ms, event.subject);
        };
        for (Owner& owner : owners) owner.queue.drop_done(is_done);
    }

    [[nodiscard]] bool is_exact() const {
        return std::ranges::all_of(owners[0].order, [&](const Floor& place) {
            return agreed.has(place, published_ms, subject_at(place)) == finished.contains(place);
        });
    }

    Rng rng;
    unsigned steps = 0;
    std::array<Owner, 2> owners;
    Checkpoint agreed;
    std::set<Floor> finished;
};

TEST_CASE("a checkpoint has what was finished and nothing else, wherever it is read",
          "[node][groups]") {
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        Turns turns(seed);
        for (std::size_t step = 0; step < 4000 && !turns.are_over(); ++step) {
            INFO("seed " << seed << " step " << step);
            turns.arrive(turns.owners.at(turns.rng.below(2)));
            turns.handle(turns.owners.at(step / 50 % 2).queue);
            REQUIRE(turns.is_exact());
            for (const Turns::Owner& owner : turns.owners)
                REQUIRE_THAT(broken_in(owner.queue), Catch::Equals(""));
        }
        CHECK(turns.are_over());
    }
}

}  // namespace
}  // namespace starling::node::slot_queue_test
