// A world in which voters leave and come back, for tests of the electorate.
//
// Not thread safe.
#pragma once

#include "sim/checks/check_chain.hpp"
#include "sim/checks/check_linearizable.hpp"
#include "tests/quorum/world.hpp"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

namespace starling::quorum::seats_test {

using namespace std::chrono_literals;

inline constexpr Duration seat_kept = 1s;

inline std::string value_of(const Finished& finished) {
    const auto* value = std::get_if<Bytes>(&finished.snapshot.contents);
    return value == nullptr ? "" : std::string(starling::text_of(*value));
}

struct Story : World {
    explicit Story(std::size_t voters = 3, Mutation mutation = Mutation::none,
                   std::size_t spares = 0)
        : World({voters + spares, voters, 7, mutation, seat_kept}) {}

    // Everybody learns who is there.
    void meet() {
        std::vector<std::size_t> there;
        for (std::size_t node = 0; node < nodes(); ++node) {
            if (is_up(node)) there.push_back(node);
        }
        for (const std::size_t node : there) on_reachable(node, there);
    }

    void leave(std::size_t node) {
        crash(node, unsynced(node));
        drop_all();
        meet();
    }

    void come_back(std::size_t node) {
        restart(node);
        meet();
    }

    void pass(Duration duration, const Allowed& allowed = {}) {
        for (const BootTime end = now.boot_time + duration; now.boot_time < end;) {
            wait(20ms);
            settle_down(allowed);
        }
    }

    [[nodiscard]] std::size_t seated() { return core(0).electorate().seated().size(); }

    [[nodiscard]] bool votes(std::size_t node) {
        return is_up(node) && core(node).acceptor() != nullptr;
    }

    [[nodiscard]] bool all_vote() {
        for (std::size_t node = 0; node < voters(); ++node) {
            if (!votes(node)) return false;
        }
        return true;
    }

    // Of programs: the electorate has a name of its own.
    [[nodiscard]] std::size_t names_at(std::size_t node) {
        return core(node).acceptor()->size() - (core(node).electorate().epoch() == 0 ? 0 : 1);
    }

    void check() {
        INFO(broken());
        CHECK(broken().empty());
        CHECK_FALSE(sim::check_chain(history()).has_value());
        CHECK(sim::check_linearizable(history()).verdict == sim::LinearVerdict::linearizable);
    }
};

// Every record, frame and tick is a step.  After the one with that number a voter dies for a while.
class Steps {
public:
    Steps(Story& story, std::size_t victim, int killed_after)
        : story_(story), victim_(victim), left_(killed_after) {}

    // False: it was over before the voter would have died.
    template <class Done>
    bool until(Done done) {
        for (int i = 0; i < 2000 && !(done() && back_ == BootTime::max()); ++i) {
            story_.wait(10ms);
            if (story_.now.boot_time >= back_) {
                back_ = BootTime::max();
                story_.come_back(victim_);
            }
            while (move()) {
            }
        }
        CHECK(done());
        return left_ < 0;
    }

private:
    bool move() {
        for (std::size_t node = 0; node < story_.nodes(); ++node) {
            if (story_.unsynced(node) == 0) continue;
            story_.sync(node);
            count();
            return true;
        }
        if (story_.packets.empty()) return false;
        story_.deliver(0);
        count();
        return true;
    }

    void count() {
        if (left_-- != 0 || !story_.is_up(victim_)) return;
        story_.crash(victim_);
        story_.meet();
        back_ = story_.now.boot_time + 200ms;
    }

    Story& story_;
    std::size_t victim_;
    int left_;
    BootTime back_ = BootTime::max();
};

}  // namespace starling::quorum::seats_test
