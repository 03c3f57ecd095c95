// The limits of skills in a simulated mesh with faults.
#include "tests/sim/agents_fixture.hpp"

#include <catch2/catch.hpp>

#include <algorithm>
#include <map>
#include <set>
#include <string>

namespace starling::tests::agents_gates_test {
namespace {

using Time = std::chrono::nanoseconds;

constexpr std::size_t task_count = 72;
constexpr Time beat = 250ms;

// "long" needs bookings in the gatekeeper's record, and "short" does not.
const std::vector<std::string> skills{"sync", "long", "short"};

Value limiting_policy() {
    return Value::Map{
        {"skills", Value::Map{{"sync", Value::Map{{"max_running", 2}, {"per", "."}}},
                              {"long", Value::Map{{"rate", "8/30s"}}},
                              {"short", Value::Map{{"rate", "2/3s"}, {"max_running", 1}}}}}};
}

// Every agent offers the same tasks, and serves all skills once its node has the policy. A handler
// notes each beat, so that a crashed or paused one does not seem to run.
class LimitedWorker : public Agent {
public:
    void on_start(Ctx& c) override {
        c.get("starling/policy", [this, &c](const Result<EntryPage>& page) {
            if (page && !page->entries.empty()) {
                c.serve({.skills = skills, .slots = 4});
                return offer(c, 0);
            }
            c.put("starling/policy", limiting_policy());
            c.after(300ms, [this, &c] { on_start(c); });
        });
    }

    void on_task(Ctx& c, const Assignment& task) override {
        running_.insert(run_of(task.award));
        c.note("start", task.skill);
        work(c, task, 1 + c.random().below(task.skill == "sync" ? 32 : 4));
    }

    void on_stop(Ctx& c, const Award& award, TaskStop /*why*/) override {
        if (running_.erase(run_of(award)) > 0) c.fail(award, "stopped", 1ms);
    }

private:
    static std::string run_of(const Award& award) { return award.task + award.epoch; }

    void offer(Ctx& c, std::size_t number) {
        if (number == task_count) return;
        const TaskOffer task{.skill = skills[number % skills.size()],
                             .payload = number % 2,
                             .key = "task-" + std::to_string(number),
                             .attempts = 1};
        c.offer(task, [this, &c, number](const Result<TaskInfo>& info) {
            const std::size_t next = info ? number + 1 : number;
            c.after(c.random().between(0ms, 400ms), [this, &c, next] { offer(c, next); });
        });
    }

    void work(Ctx& c, const Assignment& task, std::uint64_t beats) {
        const std::string run = run_of(task.award);
        if (!running_.contains(run)) return;
        c.note("beat", Value::List{run, task.skill == "sync" ? task.payload.json() : task.skill});
        if (beats > 0) {
            c.after(beat, [this, &c, task, beats] { work(c, task, beats - 1); });
            return;
        }
        running_.erase(run);
        c.finish(task.award, true);
    }

    std::set<std::string> running_;
};

// By lane: "0" and "1" of sync, "long" and "short".
std::map<std::string, int> most_running(const sim::Report& report) {
    std::map<std::string, Time> last_beat;
    std::map<std::string, std::map<Time, int>> changes;
    for (const sim::Note& note : report.notes) {
        if (note.name != "beat") continue;
        const auto& fields = *note.value.as<Value::List>();
        const auto [last, is_first] = last_beat.try_emplace(*fields[0].as<std::string>(), note.at);
        const Time from = std::exchange(last->second, note.at);
        if (is_first || note.at - from > 2 * beat) continue;
        auto& lane = changes[*fields[1].as<std::string>()];
        ++lane[from];
        --lane[note.at];
    }
    std::map<std::string, int> most;
    for (const auto& [lane, by_time] : changes) {
        int running = 0;
        for (const auto& [at, change] : by_time)
            most[lane] = std::max(most[lane], running += change);
    }
    return most;
}

std::ptrdiff_t most_starts(const sim::Report& report, const std::string& skill, Time window) {
    std::vector<Time> starts;
    for (const sim::Note& note : report.notes) {
        if (note.name == "start" && note.value == Value(skill)) starts.push_back(note.at);
    }
    std::ptrdiff_t most = 0;
    for (auto first = starts.begin(); first != starts.end(); ++first) {
        most = std::max(most, std::lower_bound(first, starts.end(), *first + window) - first);
    }
    return most;
}

// Each node fails in turn, so the gatekeeper of every skill changes.
sim::Scenario rolling_faults(std::uint64_t seed) {
    const auto number = [](std::uint64_t value) { return std::to_string(value); };
    sim::Scenario scenario;
    scenario.plan = "[run] seed=" + number(seed) + " nodes=3 duration=260s healed_at=90s\n";
    Random random(seed);
    for (std::uint64_t turn = 0; turn < 3; ++turn) {
        const std::uint64_t node = seed + turn;
        const std::string own = number(node % 3 + 1);
        const std::string others = number((node + 1) % 3 + 1) + ',' + number((node + 2) % 3 + 1);
        std::string partition = "partition {" + own;
        partition.append("} | {").append(others).append("}");
        const std::string faults[] = {partition, "crash node " + own, "pause node " + own};
        const std::uint64_t lasts = 6 + random.below(16);
        const std::uint64_t begins = 3000 + turn * 28'000 + random.below(4000);
        scenario.plan += "[at " + number(begins) + "ms] " + faults[(seed / 3 + turn) % 3] +
                         " for " + number(lasts) + "s\n";
    }
    return scenario;
}

bool are_all_done(const sim::View& view) {
    const auto tasks = view.tasks();
    return tasks.size() == task_count && std::ranges::all_of(tasks, [](const auto& each) {
               return each.state == TaskState::done;
           });
}

TEST_CASE("max_running and rate hold while gatekeepers fail", "[sim][agents][gates]") {
    const std::uint64_t seed = GENERATE(1U, 5U, 6U);
    sim::World world(rolling_faults(seed));
    world.spawn<LimitedWorker>(3);
    world.eventually("every task is done", 165s, are_all_done);
    const auto report = world.run();
    REQUIRE(report);
    INFO(report->text());
    CHECK(report->ok());
    auto most = most_running(*report);
    CHECK(most["0"] == 2);
    CHECK(most["1"] == 2);
    CHECK(most["short"] == 1);
    CHECK(most_starts(*report, "long", 30s) == 8);
    CHECK(most_starts(*report, "short", 3s) == 2);
}

}  // namespace
}  // namespace starling::tests::agents_gates_test
