#include "cli/commands.hpp"
#include "cli/simulate/focus.hpp"
#include "cli/simulate/mutant.hpp"
#include "cli/simulate/progress_line.hpp"
#include "cli/simulate/sweep.hpp"
#include "cli/simulate/verdict.hpp"
#include "cli/terminal.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "server/documents/fields.hpp"
#include "sim/plan/quantity.hpp"
#include "sim/plan/swarm.hpp"
#include "sim/plan/text.hpp"
#include "sim/report/text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <iterator>
#include <utility>

namespace starling::cli {
namespace {

constexpr std::uint32_t default_nodes = 5;
constexpr std::uint64_t seeds_searched_for_fault = 1000;

tl::unexpected<Error> wrong_option(std::string_view option, std::string_view must) {
    return failure(ErrorCode::invalid, "bad_option", fmt::format("--{} must be {}", option, must),
                   "starling help sim sweep");
}

// "A..B", or one seed.
Result<void> take_seeds(const Invocation& call, SweepSetup& setup) {
    const std::string text = call.text("seeds");
    const std::size_t dots = text.find("..");
    const auto first = parse_number(text.substr(0, dots));
    const auto last = dots == std::string::npos ? first : parse_number(text.substr(dots + 2));
    if (!first || !last || *first > *last) {
        return wrong_option("seeds", fmt::format("one seed or A..B such as 1..1000, A not above B "
                                                 "and both at most {}, not {}",
                                                 UINT64_MAX, printable(text)));
    }
    if (*last - *first >= sweep_seeds_max) {
        return wrong_option("seeds", fmt::format("at most {} seeds", sweep_seeds_max));
    }
    setup.first = *first;
    setup.last = *last;
    return {};
}

// "5%" or "0.5%".
Result<void> take_share(const Invocation& call, SweepSetup& setup) {
    if (!call.has("double")) return {};
    const auto share = sim::quantity_from(sim::Quantity::share, call.text("double"));
    if (!share || *share > whole_share) {
        return wrong_option("double", "a share from 0% to 100%, such as 5% or 0.5%");
    }
    setup.doubled = static_cast<std::uint32_t>(*share);
    return {};
}

Result<void> take_time(const Invocation& call, std::string_view option, Duration& time) {
    if (!call.has(option)) return {};
    const auto given = parse_duration(call.text(option));
    if (!given || given->count() == 0) return wrong_option(option, "a time such as 20s or 10m");
    time = *given;
    return {};
}

Result<SweepSetup> sweep_setup_of(const Invocation& call) {
    SweepSetup setup;
    if (auto taken = take_seeds(call, setup); !taken) return tl::unexpected(taken.error());
    if (auto taken = take_share(call, setup); !taken) return tl::unexpected(taken.error());
    if (auto taken = take_time(call, "cpu", setup.cpu); !taken) {
        return tl::unexpected(taken.error());
    }
    const auto jobs = call.number("jobs", 1, sim_jobs_max);
    if (!jobs) return tl::unexpected(jobs.error());
    setup.jobs = *jobs;
    if (!call.has("stop-after")) return setup;
    const auto failures = call.number("stop-after", 1, sweep_seeds_max);
    if (!failures) return tl::unexpected(failures.error());
    setup.stop_after = *failures;
    return setup;
}

// What the plan of every seed is made from.
struct Maker {
    bool swarm = false;
    sim::Focus focus{};
    sim::Options options{};                // default plans
    std::optional<std::uint32_t> nodes{};  // of the swarm's plans; empty: their own default
    std::optional<Duration> duration{};
    std::string directory{};  // for plans that fail; empty: they are not written

    [[nodiscard]] sim::SwarmOptions habits(std::uint64_t seed) const {
        auto made = sim::swarm_options(seed, focus);
        made.nodes = nodes.value_or(made.nodes);
        made.duration = duration.value_or(made.duration);
        return made;
    }

    [[nodiscard]] Result<SeedPlan> plan(std::uint64_t seed) const {
        sim::Options with_seed = options;
        with_seed.seed = seed;
        auto made = swarm ? sim::swarm_plan(habits(seed)) : sim::default_plan(with_seed);
        if (!made) return tl::unexpected(made.error());
        SeedPlan plan{std::move(*made), {}};
        if (!swarm) plan.options = with_seed;
        return plan;
    }

    [[nodiscard]] std::string path(std::uint64_t seed) const {
        return fmt::format("{}/seed-{}.plan", directory, seed);
    }

    // The command that runs this seed again.
    [[nodiscard]] std::string command(const SeedFailure& failed) const {
        if (failed.plan.options) return sim::command_line(*failed.plan.options);
        if (!directory.empty()) return "starling sim run " + shell_word(path(failed.seed));
        return sim::command_line(habits(failed.seed));
    }
};

Result<Maker> maker_of(const Invocation& call) {
    Maker maker;
    const auto focus = sim_focus_of(call);
    if (!focus) return tl::unexpected(focus.error());
    maker.focus = *focus;
    maker.swarm = maker.focus != sim::Focus::none || call.has("swarm");
    maker.options.nodes = default_nodes;
    maker.options.duration = sim_default_duration;
    if (call.has("nodes")) {
        const auto nodes = call.number("nodes", 1, sim::plan_nodes_max);
        if (!nodes) return tl::unexpected(nodes.error());
        maker.nodes = maker.options.nodes = static_cast<std::uint32_t>(*nodes);
    }
    if (auto taken = take_time(call, "duration", maker.options.duration); !taken) {
        return tl::unexpected(taken.error());
    }
    if (call.has("duration")) maker.duration = maker.options.duration;
    maker.directory = call.text("plans-out");
    return maker;
}

// Refuses a fault that these scenarios do not have, because the sweep would skip all seeds.
Result<void> take_fault(const Invocation& call, const Maker& maker, SweepSetup& setup) {
    if (!call.has("with")) return {};
    const std::string word = call.text("with");
    const auto row = std::ranges::find(sim::fault_rows, word, &sim::FaultRow::word);
    if (row == sim::fault_rows.end()) {
        return wrong_option("with", "a fault such as crash or voters, not " + printable(word));
    }
    setup.with = row->kind;
    const std::uint64_t seeds = std::min(setup.last - setup.first + 1, seeds_searched_for_fault);
    for (std::uint64_t place = 0; place < seeds; ++place) {
        const auto plan = maker.plan(setup.first + place);
        if (!plan) return tl::unexpected(plan.error());
        if (has_fault(plan->plan, row->kind)) return {};
    }
    return failure(ErrorCode::invalid, "bad_option",
                   fmt::format("none of the first {} scenarios has the fault {}", seeds, word),
                   "use --swarm, more --seeds, or another fault for --with");
}

Result<void> make_directory(const std::string& directory) {
    if (directory.empty()) return {};
    std::error_code error;
    std::filesystem::create_directories(directory, error);
    if (!error) return {};
    return failure(ErrorCode::failed, "file_unwritable",
                   fmt::format("cannot create {}: {}", directory, error.message()),
                   "choose another --plans-out");
}

// Seeds over what JSON readers take for whole numbers stand as text.
Value seed_value(std::uint64_t seed) {
    if (seed > INT64_MAX) return std::to_string(seed);
    return static_cast<std::int64_t>(seed);
}

Value::List never_hit(const SweepTotals& totals) {
    Value::List names;
    for (const auto& [name, hits] : totals.probes) {
        if (hits == 0) names.emplace_back(name);
    }
    return names;
}

Value::Map faults_of(const SweepTotals& totals) {
    Value::Map kinds;
    for (const auto& [kind, total] : totals.faults) {
        kinds.emplace(kind, Value::Map{{"struck", number_value(total.struck)},
                                       {"repaired", number_value(total.repaired)}});
    }
    return kinds;
}

Value::Map invariants_of(const SweepTotals& totals) {
    Value::Map invariants;
    for (const auto& [name, total] : totals.invariants) {
        invariants.emplace(name, Value::Map{{"plans", number_value(total.plans)},
                                            {"judged", number_value(total.judged)}});
    }
    return invariants;
}

std::string invariants_text(const SweepTotals& totals) {
    std::string text;
    for (const auto& [name, total] : totals.invariants) {
        fmt::format_to(std::back_inserter(text), "  {:<32} checked in {} of {} scenarios ({} %)\n",
                       name, total.judged, total.plans, total.judged * 100 / total.plans);
    }
    return text;
}

// What a sweep found, for the result.
class Story {
public:
    explicit Story(const Maker& maker) : maker_(maker) {}

    Result<void> add(const SeedFailure& failed) {
        const bool written = !maker_.directory.empty();
        const std::string path = written ? maker_.path(failed.seed) : "";
        if (written) {
            const auto kept = write_text(path, sim::text_of(failed.plan.plan));
            if (!kept) return kept;
        }
        const std::string command = maker_.command(failed);
        fmt::format_to(std::back_inserter(text_),
                       "seed {} violated {}\n"
                       "  {}\n",
                       failed.seed, failed.invariant, printable(failed.what));
        if (written) fmt::format_to(std::back_inserter(text_), "  plan {}\n", path);
        fmt::format_to(std::back_inserter(text_), "  again with: {}\n", command);
        list_.emplace_back(Value::Map{{"seed", seed_value(failed.seed)},
                                      {"plan", written ? Value(path) : Value()},
                                      {"invariant", failed.invariant},
                                      {"what", failed.what},
                                      {"command", command}});
        return {};
    }

    [[nodiscard]] Value::Map document(const SweepTotals& totals) const {
        return {{"seeds", number_value(totals.seeds)},
                {"failed", number_value(totals.failed)},
                {"failures", list_},
                {"checks", number_value(totals.checks)},
                {"faults", faults_of(totals)},
                {"invariants", invariants_of(totals)},
                {"probes_never_hit", never_hit(totals)},
                {"virtual_seconds", seconds_of(totals.virtual_time)},
                {"cpu_seconds", seconds_of(totals.cpu)},
                {"doubled", number_value(totals.doubled)},
                {"interrupted", totals.interrupted},
                {"hash", totals.hash}};
    }

    [[nodiscard]] std::string text(const SweepTotals& totals) const {
        std::string head = fmt::format(
            "{} seeds, {} failed, {} checks, {:.0f} virtual seconds in {:.1f} CPU seconds, {} "
            "seeds "
            "run twice\n",
            totals.seeds, totals.failed, totals.checks, seconds_of(totals.virtual_time),
            seconds_of(totals.cpu), totals.doubled);
        if (totals.interrupted) head += "interrupted: the remaining seeds did not run\n";
        head += invariants_text(totals);
        const Value::List never = never_hit(totals);
        for (const Value& name : never) {
            head += (&name == never.data() ? "probes never hit: " : ", ") + *name.as<std::string>();
        }
        if (!never.empty()) head += '\n';
        return head + "hash " + totals.hash + '\n' + text_;
    }

private:
    const Maker& maker_;
    std::string text_;
    Value::List list_;
};

void show_progress(const SweepSetup& setup, const SweepTotals& totals, ProgressLine& line) {
    const std::uint64_t seeds = setup.last - setup.first + 1;
    const std::uint64_t done = totals.seeds + totals.skipped;
    line.show([&](double passed) {
        const double rate = static_cast<double>(done) / passed;
        const auto left = static_cast<double>(seeds - done) / std::max(rate, 1e-9);
        return fmt::format("{} of {} seeds, {} failed, {:.1f} seeds/s, {} left", done, seeds,
                           totals.failed, rate, rough_time(left));
    });
}

Result<Exit> sim_sweep(const Invocation& call, Terminal& terminal) {
    if (auto taken = take_mutant(call); !taken) return tl::unexpected(taken.error());
    auto setup = sweep_setup_of(call);
    if (!setup) return tl::unexpected(setup.error());
    const auto maker = maker_of(call);
    if (!maker) return tl::unexpected(maker.error());
    if (auto taken = take_fault(call, *maker, *setup); !taken) return tl::unexpected(taken.error());
    if (auto made = make_directory(maker->directory); !made) return tl::unexpected(made.error());
    const auto signals = Signals::block({SIGINT, SIGTERM});
    if (!signals) return tl::unexpected(signals.error());
    ProgressLine line(call.quiet);
    Story story(*maker);
    SweepCalls calls;
    calls.plan = [&](std::uint64_t seed) { return maker->plan(seed); };
    calls.work = [](const SeedPlan& plan) { return work_of(plan.plan, plan.options); };
    calls.on_failure = [&](const SeedFailure& failed) {
        line.clear();
        terminal.note(fmt::format("seed {} violated {}", failed.seed, failed.invariant));
        return story.add(failed);
    };
    calls.on_progress = [&](const SweepTotals& totals) { show_progress(*setup, totals, line); };
    const auto totals = Sweep(*setup, std::move(calls)).run(*signals);
    line.clear();
    if (!totals) return tl::unexpected(totals.error());
    terminal.result(story.document(*totals), [&] { return story.text(*totals); });
    if (totals->interrupted) return Exit::interrupted;
    return totals->failed == 0 ? Exit::ok : Exit::invariant_broken;
}

const std::vector<Command> sim_sweep_table{
    {.name = "sim sweep",
     .group = "simulate",
     .summary = "simulate many seeds, each in its own process",
     .options = with_mutant_option(
         {{"seeds", "A..B", "an inclusive range of seeds, or a single seed", "1..100"},
          {"jobs", "N", "number of runs in parallel", "2", 'j'},
          {"swarm", "", "randomize each scenario's kinds of faults and all rates"},
          {"durable", "", "like --swarm, but only tasks with steps, on 5 to 7 nodes for 48s"},
          {"bank", "", "like --swarm, but with transactions, streamed output and changing voters"},
          {"services", "", "like --swarm, but with large values, schedules and limited skills"},
          {"joint", "", "like --swarm, but with joint auctions and changing voters"},
          {"walls", "", "like --swarm, but with tiny pools that tasks, events and keys fill"},
          {"fleet", "",
           "like --swarm, but with volatile keys, tasks without a quorum and lossy links"},
          {"progress", "", "like --swarm, but work must go on beside a hung disk or a broken link"},
          {"graphs", "", "like --progress, but only some pairs of nodes have a link"},
          {"with", "FAULT", "skip the seeds whose scenario does not have this fault"},
          {"nodes", "N", "number of nodes (default 5, or 7 with --swarm)", "", 'n'},
          {"duration", "TIME", "virtual time per run (default 20s, or 1m with --swarm)"},
          {"stop-after", "N", "stop after N failures"},
          {"plans-out", "DIR", "write each failing scenario to DIR/seed-N.plan"},
          {"double", "SHARE", "run this share of the seeds twice to check determinism"},
          {"cpu", "TIME", "CPU time limit per run, counted in seconds", "10m"}}),
     .examples = {"starling sim sweep --seeds 1..1000 --swarm --plans-out failed",
                  "starling sim sweep --seeds 1..5000 --swarm --with voters",
                  "starling sim sweep --seeds 1..200 --double 5% --json"},
     .notes = "A seed fails if its run violates an invariant, crashes, reads a real clock or "
              "exceeds the time limit. The hash covers the trace hashes of all seeds, so builds "
              "that behave identically print the same hash. For each invariant, the result shows "
              "how many scenarios it applies to and in how many it checked something. Only CPU "
              "time depends on --jobs. Exit code 9: a seed failed.",
     .run = sim_sweep},
};

}  // namespace

std::span<const Command> sim_sweep_commands() {
    return sim_sweep_table;
}

}  // namespace starling::cli
