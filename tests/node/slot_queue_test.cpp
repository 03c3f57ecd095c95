// The queue of a slot: what is handed out, and what its checkpoints say.
#include "node/services/groups/slot_queue.hpp"

#include "base/rng.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <array>
#include <set>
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
    for (const QueueKey& key : queue.take(most, 0, time)) numbers.push_back(key.place.counter);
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
    CHECK(queue.find(key_of(2))->attempts == 1);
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
    CHECK(checkpoint.has({1, Boot{3}, 5}, published_ms));
    CHECK_FALSE(checkpoint.has({1, Boot{2}, 1}, published_ms));
    checkpoint = after_finishing(checkpoint, 2);
    CHECK(checkpoint.has({1, Boot{2}, 5}, published_ms));
    CHECK_FALSE(checkpoint.has({1, Boot{2}, 6}, published_ms));
    for (std::uint64_t boot = 4; boot < 50; ++boot) checkpoint = after_finishing(checkpoint, boot);
    CHECK(checkpoint.floors.size() == 8);
    CHECK(checkpoint.has({1, Boot{2}, 5}, published_ms));
}

TEST_CASE("a checkpoint of an earlier release still covers all earlier boots", "[node][groups]") {
    const Checkpoint checkpoint = after_finishing({0, {{1, Boot{9}, 1}}, {}, {}}, 2);
    CHECK(checkpoint.has({1, Boot{5}, 100}, published_ms));
    CHECK_FALSE(checkpoint.has({1, Boot{9}, 2}, published_ms));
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

TEST_CASE("no more than a window goes beyond an event that is not done", "[node][groups]") {
    SlotQueue queue;
    for (std::uint64_t i = 1; i <= 2 * SlotQueue::window; ++i) {
        queue.look(event_at(i, key_of(i), i), false);
    }
    Checkpoint checkpoint;
    REQUIRE(taken(queue, 1) == Numbers{1});
    std::size_t done = 0;
    while (true) {
        const auto keys = queue.take(1, checkpoint.done.size(), now);
        if (keys.empty()) break;
        queue.mark(keys.front(), State::finished);
        checkpoint = queue.after(checkpoint, true);
        queue.drop_done([&](const QueuedEvent& event) {
            return checkpoint.has(event.key.place, published_ms);
        });
        ++done;
    }
    CHECK(done == SlotQueue::window - 1);
    CHECK(checkpoint.done.size() == done);
    queue.mark(key_of(1), State::finished);
    checkpoint = queue.after(checkpoint, true);
    CHECK(checkpoint.done.empty());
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
}

// Two nodes get the same events in different orders and own the slot in turns.
struct Turns {
    static constexpr std::uint64_t writers = 3;
    static constexpr std::uint64_t of_each = 20;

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
        const QueuedEvent event = event_at(owner.arrived++, key_of(place.counter, place.node),
                                           place.counter % 4 + 10 * place.node);
        owner.queue.look(event, agreed.has(place, published_ms));
    }

    void handle(SlotQueue& queue) {
        for (const QueueKey& key : queue.take(1 + rng.below(3), agreed.done.size(), now)) {
            if (rng.below(4) == 0) {
                queue.put_back(key, {});
                continue;
            }
            CHECK(finished.insert(key.place).second);
            queue.mark(key, State::finished);
        }
        agreed = queue.after(agreed, true);
        const auto is_done = [&](const QueuedEvent& event) {
            return agreed.has(event.key.place, published_ms);
        };
        for (Owner& owner : owners) owner.queue.drop_done(is_done);
    }

    [[nodiscard]] bool is_exact() const {
        return std::ranges::all_of(owners[0].order, [&](const Floor& place) {
            return agreed.has(place, published_ms) == finished.contains(place);
        });
    }

    Rng rng;
    std::array<Owner, 2> owners;
    Checkpoint agreed;
    std::set<Floor> finished;
};

TEST_CASE("a checkpoint has what was finished and nothing else, wherever it is read",
          "[node][groups]") {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        Turns turns(seed);
        for (std::size_t step = 0; step < 4000 && !turns.are_over(); ++step) {
            INFO("seed " << seed << " step " << step);
            turns.arrive(turns.owners.at(turns.rng.below(2)));
            turns.handle(turns.owners.at(step / 50 % 2).queue);
            REQUIRE(turns.is_exact());
        }
        CHECK(turns.are_over());
    }
}

}  // namespace
}  // namespace starling::node::slot_queue_test
