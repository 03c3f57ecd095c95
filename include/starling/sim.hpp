// Your agents in a simulated mesh: the production node on virtual time, with faults, from a seed.
//
//     void shop(starling::sim::World& w) {
//         w.spawn<Seller>(3);
//         w.external("llm.price", starling::sim::Lognormal{1800ms, 20s}, percent(2), fake_model);
//         w.always("no seat is sold twice", [](const auto& v) { return v.sum("sold") <= 100; });
//     }
//     const auto found = starling::sim::explore(shop, {.seeds = 200});
//
//   Scenario(nodes, seed, faults) ──> World ──run()──> Report: rules broken, figures, plan
//   explore: seeds until one breaks a rule ──> the smallest plan that still breaks it
//   sweep (sim_sweep.hpp): seeds for each value of a parameter ──> CSV
//
// Equal scenarios and equal agents give equal reports, bit by bit, in every build.  For this the
// agents must be deterministic: draw from Ctx::random, tell time by Ctx::now, keep nothing in
// globals.  Link with starling::sim.  Nothing throws but your own setups, conditions and figures.
//
// Not thread safe: one world at a time in a process.
#pragma once

#include <starling/agent.hpp>
#include <starling/cassette.hpp>
#include <starling/error.hpp>
#include <starling/sim_figures.hpp>
#include <starling/sim_links.hpp>
#include <starling/sim_models.hpp>
#include <starling/sim_view.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

// Inline, because the simulator itself uses some of these names.
namespace starling::sim {
inline namespace agents {

enum class Faults : std::uint8_t {
    none,
    usual,  // a few crashes, pauses, partitions, broken links and slow disks
    swarm,  // another mixture of everything for each seed, most of it worse
};

struct Scenario {
    std::uint32_t nodes = 5;  // 2 to 1,024
    std::uint64_t seed = 1;
    // Virtual time: 10 s to 24 h; with Faults::swarm at least 30 s.
    std::chrono::nanoseconds duration = std::chrono::seconds(60);
    Faults faults = Faults::usual;

    // The text of a plan (docs/reference/scenario-files.md) to run instead.  A plan with a [run]
    // section decides everything.  Of a plan without one, the faults and models are used, with the
    // seed, nodes and duration from above.
    std::string plan{};

    // Which pairs of nodes have a link: a shape, and further fields of a plan's [graph] section,
    // such as "line", "grid columns=7" or "radios range=30% speed=1%". Empty: all pairs.
    std::string graph{};
};

struct BrokenRule {
    std::string rule;
    std::chrono::nanoseconds at{};  // the first time
    std::string what;               // the place where it broke
};

struct Report {
    std::vector<BrokenRule> broken;  // each rule once
    std::string plan;                // everything to run it again: Scenario::plan
    std::string trace_hash;
    std::uint64_t handlers = 0;   // of agents that ran
    std::uint64_t calls = 0;      // to nodes
    std::uint64_t externals = 0;  // external calls
    std::uint64_t faults = 0;     // that struck
    std::uint64_t looks = 0;      // at rules
    std::vector<Note> notes;
    // The failures that no callback or coroutine received, by the name of their error.
    std::map<std::string, std::uint64_t> unhandled{};
    Figures figures{};  // explore() leaves them empty

    [[nodiscard]] bool ok() const { return broken.empty(); }

    // Text for people: the broken rules, and the plan.
    [[nodiscard]] std::string text() const;
};

class World {
public:
    using Make = std::function<std::unique_ptr<Agent>()>;
    using Condition = std::function<bool(const View& view)>;

    explicit World(Scenario scenario = {});
    ~World();
    World(const World&) = delete;
    World& operator=(const World&) = delete;

    // The number of nodes in the plan; 0 when the plan is invalid: run() returns the error.
    [[nodiscard]] std::uint32_t nodes() const;

    // Puts `count` agents on the nodes, one on each, beginning with node 0; with more agents than
    // nodes it begins again from there.  Each process of a node gets agents of its own, made with
    // copies of the arguments.
    template <class A, class... Args>
    void spawn(std::uint32_t count, Args... args) {
        for (std::uint32_t each = 0; each < count && nodes() > 0; ++each) {
            spawn_on<A>(each % nodes(), args...);
        }
    }

    // Puts one agent on this node (from 0); on node % nodes() when there are fewer.
    template <class A, class... Args>
    void spawn_on(std::uint32_t node, Args... args) {
        add(node, [args...] { return std::make_unique<A>(args...); });
    }

    void add(std::uint32_t node, Make make);

    // Answers external calls of this name with `answer`, after a drawn time.  A share of the calls
    // fails with external_failed and Changed::unknown: half of those before `answer` was asked,
    // half after.
    void external(const std::string& name, AnswerTime time, Share errors, External answer);

    // Plays recorded answers.  Of calls with equal payload the first gets the first answer, and so
    // on; the last answer is repeated.  A call that was not recorded gets not_in_cassette, which
    // also breaks the rule `cassette`.
    void external(const Cassette& cassette);

    // The condition must hold whenever something happened to an agent or to a node's state.
    void always(const std::string& rule, Condition condition);

    // The condition must hold from `within` after the last repair of a fault until the end.
    void eventually(const std::string& rule, std::chrono::nanoseconds within, Condition condition);

    // Calls `step` at the start and then after each period of at least 1 ms, to change links.
    // A cut link is a fault: `eventually` waits until none is left, but must hold at the end.
    void every(std::chrono::nanoseconds period,
               std::function<void(const View& view, Links& links)> step);

    // These add to Report::figures and to the page of write_report(). A figure is computed at the
    // end of the run.
    void figure(const std::string& name, std::function<Value(const View& view)> compute);
    // Each note of this name is the time that something took until then: a duration (typed.hpp), or
    // whole milliseconds. run() and replay() count any other as an unhandled value_mismatch. The
    // page shows healthy and faulty periods apart, and compares the healthy p95 with a `target`.
    void latency(const std::string& note, std::chrono::nanoseconds target = {});

    // Runs the world, once.  Besides the rules given, no agent may throw (agents_do_not_throw).
    // Errors: plan_invalid and those of an option, such as nodes_out_of_range, name the flaw;
    // rule_too_late: `within` ends after the run; ran_before. From every():
    // duration_out_of_range for its period, and nodes_out_of_range for a link.
    [[nodiscard]] Result<Report> run();

private:
    friend class Explorer;

    struct Parts;

    std::unique_ptr<Parts> parts_;
};

// Fills a world: agents, externals, rules.  It is called anew for each run: state that agents share
// must be made inside, so that it begins afresh.
using Setup = std::function<void(World& world)>;

struct Exploration {
    Scenario scenario{};  // its seed aside
    std::uint64_t first_seed = 1;
    std::uint64_t seeds = 100;
    std::uint64_t trials_max = 400;    // runs to make a plan that fails smaller; 0: leave it
    std::function<bool()> go_on = {};  // asked before each run; false ends the search
};

[[nodiscard]] inline Exploration seeds(std::uint64_t count) {
    Exploration exploration;
    exploration.seeds = count;
    return exploration;
}

struct Explored {
    std::uint64_t runs = 0;             // of seeds
    std::optional<std::uint64_t> seed;  // the first that breaks a rule
    Report report;             // of the smallest plan found; if no rule broke, of the last run
    std::string plan;          // before it was made smaller
    std::uint64_t trials = 0;  // runs to make it smaller
    bool finished = true;      // nothing more could be removed
    bool repeatable = true;    // the same run again had the same trace hash; else agents are not
                               // deterministic, and the plan may not show the failure again

    [[nodiscard]] bool ok() const { return !seed; }

    // Text for people: the seed, the broken rules, the plan.
    [[nodiscard]] std::string text() const;

    // Writes the smallest plan.  Error: file_unwritable.
    [[nodiscard]] Result<void> write(const std::string& path) const;
};

// Runs seeds one after another until one breaks a rule, then looks for the smallest plan (faults,
// nodes, time) that breaks the same rule.  Errors: as World::run.
[[nodiscard]] Result<Explored> explore(const Setup& setup, const Exploration& exploration = {});

// Runs one plan, such as one written by Explored::write.
[[nodiscard]] Result<Report> replay(const Setup& setup, const std::string& plan);

// Runs one scenario, and writes its faults, rules and figures as HTML, also if a rule breaks.
// Errors: as World::run, file_unwritable, and value_mismatch for a note of World::latency.
[[nodiscard]] Result<Report> write_report(const Setup& setup, const Scenario& scenario,
                                          const std::string& path);

}  // namespace agents
}  // namespace starling::sim
