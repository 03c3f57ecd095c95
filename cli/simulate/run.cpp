#include "cli/commands.hpp"
#include "cli/simulate/focus.hpp"
#include "cli/simulate/mutant.hpp"
#include "cli/simulate/verdict.hpp"
#include "cli/terminal.hpp"
#include "server/common/places.hpp"
#include "server/common/words.hpp"
#include "sim/plan/quantity.hpp"
#include "sim/plan/swarm.hpp"
#include "sim/plan/text.hpp"
#include "sim/report/text.hpp"

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::cli {
namespace {

// Options look at their texts, which must outlive them.
std::string_view load_help(std::size_t row) {
    static const auto texts = [] {
        std::array<std::string, sim::load_rows.size()> made;
        for (std::size_t i = 0; i < made.size(); ++i) {
            const sim::LoadRow& each = sim::load_rows.at(i);
            made.at(i) = fmt::format("{} (default {})", each.what, each.usual);
        }
        return made;
    }();
    return texts.at(row);
}

Result<void> take_load(const Invocation& call, sim::Load& load) {
    for (const sim::LoadRow& row : sim::load_rows) {
        if (!call.has(row.name)) continue;
        const std::string option(row.name);
        const auto given = sim::rate_from(call.text(option));
        if (!given || *given > sim::plan_rate_max) {
            return failure(ErrorCode::invalid, "bad_option",
                           fmt::format("--{} must be operations per second, 0 to {}, such as 10 or "
                                       "0.5 (at most three decimal places)",
                                       option, sim::plan_rate_max / 1000),
                           "starling help sim run");
        }
        load.*row.rate = *given;
    }
    return {};
}

Result<void> take_faults(const Invocation& call, sim::FaultNumbers& asked) {
    for (const auto& [option, number] :
         {std::pair{"crashes", &asked.crashes}, std::pair{"partitions", &asked.partitions}}) {
        if (!call.has(option)) continue;
        const auto given = call.number(option, 0, UINT32_MAX);
        if (!given) return tl::unexpected(given.error());
        *number = static_cast<std::uint32_t>(*given);
    }
    return {};
}

Result<void> take_shape(const Invocation& call, sim::Options& options) {
    if (call.has("nodes")) {
        const auto nodes = call.number("nodes", 1, 10'000);
        if (!nodes) return tl::unexpected(nodes.error());
        options.nodes = static_cast<std::uint32_t>(*nodes);
    }
    if (call.has("seed")) {
        const auto seed = call.number("seed", 0, UINT64_MAX);
        if (!seed) return tl::unexpected(seed.error());
        options.seed = *seed;
    }
    if (!call.has("duration")) return {};
    const auto duration = parse_duration(call.text("duration"));
    if (!duration) {
        return failure(ErrorCode::invalid, "bad_option",
                       "--duration must be a time such as 20s or 10m", "starling help sim run");
    }
    options.duration = *duration;
    return {};
}

Result<void> take_loss(const Invocation& call, sim::Options& options) {
    if (!call.has("loss")) return {};
    const auto share = sim::quantity_from(sim::Quantity::share, call.text("loss"));
    if (!share || *share > sim::plan_loss_max) {
        return failure(ErrorCode::invalid, "bad_option", "--loss must be from 0% to 50%",
                       "starling help sim run");
    }
    options.loss = static_cast<std::uint32_t>(*share);
    return {};
}

Result<sim::Options> sim_options_of(const Invocation& call) {
    sim::Options options;
    if (auto taken = take_loss(call, options); !taken) return tl::unexpected(taken.error());
    options.duration = options.loss > 0 ? sim::lossy_duration_min : sim_default_duration;
    if (auto taken = take_shape(call, options); !taken) return tl::unexpected(taken.error());
    if (auto taken = take_load(call, options.load); !taken) return tl::unexpected(taken.error());
    if (auto taken = take_faults(call, options.asked); !taken) {
        return tl::unexpected(taken.error());
    }
    return options;
}

// A run that was asked for.
struct Job {
    sim::Plan plan;
    std::string text;                     // of the plan
    std::optional<sim::Options> options;  // that it was made from
    std::string file;                     // where it stands; empty: nowhere
    std::string command;                  // that makes and runs it again; empty: it was a file
};

// bad_option when one of the options, or of those that shape a default plan, is given.
Result<void> refuse(const Invocation& call, std::vector<std::string_view> options,
                    std::string_view why) {
    options.insert(options.end(), {"crashes", "partitions", "loss"});
    for (const sim::LoadRow& row : sim::load_rows) options.push_back(row.name);
    for (const std::string_view option : options) {
        if (!call.has(option)) continue;
        return failure(ErrorCode::invalid, "bad_option",
                       fmt::format("--{} can be used only {}", option, why),
                       "leave one of them out");
    }
    return {};
}

// A file says everything itself.
Result<Job> job_of_file(const Invocation& call) {
    if (auto fine = refuse(call,
                           {"nodes", "seed", "swarm", "durable", "bank", "services", "joint",
                            "walls", "fleet", "progress", "graphs", "plan-out", "duration"},
                           "without a scenario file, which sets everything itself");
        !fine) {
        return tl::unexpected(fine.error());
    }
    const std::string& path = call.words.front();
    auto plan = read_plan(path);
    if (!plan) return tl::unexpected(plan.error());
    std::string text = sim::text_of(*plan);
    return Job{std::move(*plan), std::move(text), std::nullopt, path, {}};
}

// The seed decides all but the number of nodes and the time.
Result<Job> job_of_swarm(const Invocation& call) {
    const auto focus = sim_focus_of(call);
    if (!focus) return tl::unexpected(focus.error());
    const std::string_view flag = sim::focus_flags.at(static_cast<std::size_t>(*focus));
    const std::string why =
        fmt::format("without --{}, whose scenarios choose their own values", flag);
    if (auto fine = refuse(call, {}, why); !fine) return tl::unexpected(fine.error());
    sim::Options shape;
    if (auto taken = take_shape(call, shape); !taken) return tl::unexpected(taken.error());
    auto habits = sim::swarm_options(shape.seed, *focus);
    if (call.has("nodes")) habits.nodes = shape.nodes;
    if (call.has("duration")) habits.duration = shape.duration;
    auto plan = sim::swarm_plan(habits);
    if (!plan) return tl::unexpected(plan.error());
    std::string text = sim::text_of(*plan);
    return Job{std::move(*plan), std::move(text), std::nullopt, call.text("plan-out"),
               sim::command_line(habits)};
}

Result<Job> job_of_options(const Invocation& call) {
    const auto options = sim_options_of(call);
    if (!options) return tl::unexpected(options.error());
    auto plan = sim::default_plan(*options);
    if (!plan) return tl::unexpected(plan.error());
    std::string text = sim::text_of(*plan);
    return Job{std::move(*plan), std::move(text), *options, call.text("plan-out"),
               sim::command_line(*options)};
}

// Before the run, so that it is there whatever becomes of the run.
Result<void> keep(const Invocation& call, const Job& job) {
    if (!call.has("plan-out") && !call.has("print-plan")) return {};
    if (auto fine = sim::plan_from(job.text, "this scenario"); !fine) {
        return tl::unexpected(fine.error());
    }
    return call.has("plan-out") ? write_text(job.file, job.text) : Result<void>();
}

// How to have this run again.
std::string again_with(const Job& job) {
    if (job.file.empty()) return job.command;
    return "starling sim run " + printable(shell_word(job.file));
}

void tell_broken(const Job& job, Verdict& verdict) {
    verdict.document["plan"] = job.text;
    if (job.file.empty()) {
        verdict.text += "its scenario (save it with --plan-out FILE):\n" + job.text;
    }
    if (!job.command.empty()) {
        verdict.text += fmt::format("seed {}; again with: {}\n", job.plan.seed, job.command);
    }
    if (!job.file.empty()) verdict.text += "again with: " + again_with(job) + '\n';
}

Result<Exit> sim_run(const Invocation& call, Terminal& terminal) {
    if (auto taken = take_mutant(call); !taken) return tl::unexpected(taken.error());
    const bool is_swarm = std::ranges::any_of(
        sim::focus_flags, [&](std::string_view flag) { return call.has(flag); });
    const auto job = !call.words.empty() ? job_of_file(call)
                     : is_swarm          ? job_of_swarm(call)
                                         : job_of_options(call);
    if (!job) return tl::unexpected(job.error());
    if (auto kept = keep(call, *job); !kept) return tl::unexpected(kept.error());
    if (call.has("print-plan")) {
        terminal.result({{"plan", job->text}}, [&] { return job->text; });
        return Exit::ok;
    }
    auto verdict = run_guarded(job->plan, job->options);
    if (!verdict) return tl::unexpected(verdict.error());
    const bool fine = verdict->broken.empty();
    verdict->document["command"] = again_with(*job);
    if (!job->file.empty()) verdict->document["plan_file"] = job->file;
    if (!fine) tell_broken(*job, *verdict);
    terminal.result(verdict->document, [&] { return verdict->text; });
    return fine ? Exit::ok : Exit::invariant_broken;
}

// "fine: 7 nodes, 60 s, 12 faults"
std::string summary_of(const sim::Plan& plan) {
    std::string duration =
        sim::text_of(sim::Quantity::time, static_cast<std::uint64_t>(plan.duration.count()));
    duration.insert(duration.find('s'), " ");
    return fmt::format("valid: {} nodes, {}, {} fault{}", plan.nodes, duration, plan.faults.size(),
                       plan.faults.size() == 1 ? "" : "s");
}

Result<Exit> sim_check(const Invocation& call, Terminal& terminal) {
    const auto plan = read_plan(call.words.front(), PlanUse::any);
    if (!plan) return tl::unexpected(plan.error());
    terminal.result({{"ok", true},
                     {"plan_file", call.words.front()},
                     {"nodes", std::int64_t{plan->nodes}},
                     {"duration_ms", count_ms(plan->duration)},
                     {"healed_at_ms", count_ms(plan->healed_at)},
                     {"faults", static_cast<std::int64_t>(plan->faults.size())}},
                    [&] { return summary_of(*plan); });
    return Exit::ok;
}

std::vector<Option> run_options() {
    std::vector<Option> options{
        {"nodes", "N", "number of nodes (default 5, or 7 with --swarm)", "", 'n'},
        {"seed", "S", "the random seed, which determines the whole run (default 1)"},
        {"duration", "TIME",
         "virtual time to simulate (default 20s; 1m with --swarm; 45s or more with --loss)"},
        {"swarm", "", "use the randomized scenario that sim sweep --swarm generates for this seed"},
        {"durable", "", "use the scenario that sim sweep --durable generates for this seed"},
        {"bank", "", "use the scenario that sim sweep --bank generates for this seed"},
        {"services", "", "use the scenario that sim sweep --services generates for this seed"},
        {"joint", "", "use the scenario that sim sweep --joint generates for this seed"},
        {"walls", "", "use the scenario that sim sweep --walls generates for this seed"},
        {"fleet", "", "use the scenario that sim sweep --fleet generates for this seed"},
        {"progress", "", "use the scenario that sim sweep --progress generates for this seed"},
        {"graphs", "", "use the scenario that sim sweep --graphs generates for this seed"},
        {"crashes", "N", "number of times to kill and restart a node (default one per 25s round)"},
        {"partitions", "N", "number of network partitions (default one per round)"},
        {"loss", "SHARE", "share of packets that TCP must send again, such as 20% (default 0%)"},
        {"plan-out", "FILE", "write the generated scenario to FILE before the run"},
        {"print-plan", "", "print the scenario without running it"}};
    for (std::size_t row = 0; row < sim::load_rows.size(); ++row) {
        options.push_back({sim::load_rows.at(row).name, "RATE", load_help(row)});
    }
    return with_mutant_option(std::move(options));
}

const std::vector<Command> sim_run_table{
    {.name = "sim run",
     .group = "simulate",
     .summary = "simulate a mesh with faults in virtual time",
     .usage = "[PLAN]",
     .options = run_options(),
     .examples = {"starling sim run --nodes 100 --seed 7 --duration 60s --json",
                  "starling sim run --nodes 100 --duration 60s --puts 10 --tasks 5 --cas 2 "
                  "--crashes 1 --partitions 1",
                  "starling sim run --seed 7 --print-plan > crash.plan",
                  "starling sim run crash.plan"},
     .notes =
         "Runs a scenario file, or a scenario generated from the options. The same scenario "
         "always\n"
         "gives the same run and trace_hash. Exit code 9: an invariant was violated; the scenario\n"
         "and the command to reproduce it are printed. See docs/reference/scenario-files.md.",
     .run = sim_run},
    {.name = "sim check",
     .group = "simulate",
     .summary = "validate a scenario file without running it",
     .usage = "PLAN",
     .examples = {"starling sim check crash.plan", "starling sim check crash.plan --json"},
     .notes =
         "Prints the size of the scenario, or an error with FILE:LINE:COLUMN, what was found and\n"
         "what was expected. See docs/reference/scenario-files.md.",
     .run = sim_check},
};

}  // namespace

std::span<const Command> sim_run_commands() {
    return sim_run_table;
}

}  // namespace starling::cli
