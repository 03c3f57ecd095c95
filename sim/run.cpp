#include "sim/run.hpp"

#include "base/probes.hpp"
#include "features/asking/load.hpp"
#include "features/claims/load.hpp"
#include "features/derived/load.hpp"
#include "features/ladder/load.hpp"
#include "features/marks/load.hpp"
#include "features/output/load.hpp"
#include "features/questions/load.hpp"
#include "features/schedules/load.hpp"
#include "sim/checks/admission_check.hpp"
#include "sim/checks/award_check.hpp"
#include "sim/checks/ballot_check.hpp"
#include "sim/checks/custody_check.hpp"
#include "sim/checks/epoch_watch.hpp"
#include "sim/checks/event_retention.hpp"
#include "sim/checks/head_check.hpp"
#include "sim/checks/lost_writes.hpp"
#include "sim/checks/membership_check.hpp"
#include "sim/checks/overlay_check.hpp"
#include "sim/checks/quote_check.hpp"
#include "sim/checks/rumour_check.hpp"
#include "sim/checks/seat_check.hpp"
#include "sim/checks/spin_check.hpp"
#include "sim/checks/survey.hpp"
#include "sim/checks/task_check.hpp"
#include "sim/clients/act_load.hpp"
#include "sim/clients/bank_load.hpp"
#include "sim/clients/bid_load.hpp"
#include "sim/clients/budget_load.hpp"
#include "sim/clients/choice_load.hpp"
#include "sim/clients/decision_load.hpp"
#include "sim/clients/deploy_load.hpp"
#include "sim/clients/edit_load.hpp"
#include "sim/clients/expiry_load.hpp"
#include "sim/clients/fact_load.hpp"
#include "sim/clients/fleet_load.hpp"
#include "sim/clients/gate_load.hpp"
#include "sim/clients/group_load.hpp"
#include "sim/clients/large_load.hpp"
#include "sim/clients/lease_load.hpp"
#include "sim/clients/limit_load.hpp"
#include "sim/clients/load_setups.hpp"
#include "sim/clients/mail_load.hpp"
#include "sim/clients/member_watch.hpp"
#include "sim/clients/name_survey.hpp"
#include "sim/clients/progress_load.hpp"
#include "sim/clients/record_load.hpp"
#include "sim/clients/recovery_load.hpp"
#include "sim/clients/register_load.hpp"
#include "sim/clients/removal_load.hpp"
#include "sim/clients/retry_load.hpp"
#include "sim/clients/rival_load.hpp"
#include "sim/clients/state_load.hpp"
#include "sim/clients/step_load.hpp"
#include "sim/clients/task_load.hpp"
#include "sim/clients/task_survey.hpp"
#include "sim/clients/token_load.hpp"
#include "sim/clients/trip_load.hpp"
#include "sim/clients/update_load.hpp"
#include "sim/clients/upgrade_load.hpp"
#include "sim/clients/vote_load.hpp"
#include "sim/clients/wall_load.hpp"
#include "sim/clients/watch_load.hpp"
#include "sim/plan/deadlines.hpp"
#include "sim/report/timings.hpp"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <map>
#include <memory>
#include <utility>

namespace starling::sim {
namespace {

// `times`: how often each of them was needed, in milliseconds.
NoticeTimes notice_of(const std::map<std::int64_t, std::uint64_t>& times) {
    NoticeTimes notice;
    for (const auto& [ms, count] : times) notice.count += count;
    std::uint64_t passed = 0;
    for (const auto& [ms, count] : times) {
        if (passed <= notice.count / 2) notice.p50_ms = ms;
        if (passed <= notice.count * 95 / 100) notice.p95_ms = ms;
        notice.max_ms = ms;
        passed += count;
    }
    return notice;
}

std::vector<Interval> answered_calls(const CallHistory& calls) {
    std::vector<Interval> times;
    for (const Call& call : calls) {
        if (call.return_ns) times.push_back({Duration{call.call_ns}, Duration{*call.return_ns}});
    }
    return times;
}

// Everybody who looks on at any plan.
struct Onlookers {
    Onlookers(World& world, Findings& findings)
        : ids(ids_of(world.identities())),
          membership(ids, findings),
          tasks(findings),
          admission(world.plan(), world.identities(), findings),
          ballots(world.identities(), findings),
          custody(ids, findings),
          seats(world, findings),
          awards(ids, findings),
          quotes(bidding_skill, world.plan().load.joint, findings),
          rumours(ids, findings),
          heads(ids, findings),
          lost(world.plan(), ids),
          retention(world.plan()),
          epochs(world.electorates(), world.plan().load.steps > 0),
          timings(ids) {
        for (Check* each : std::initializer_list<Check*>{
                 &membership, &tasks, &admission, &ballots, &custody, &seats, &awards, &quotes,
                 &rumours, &heads, &lost, &retention, &timings, &epochs}) {
            world.watch(*each);
        }
        if (has_upgrade(world.plan())) membership.excuse_cuts();
        // A fault of a relay also strikes the connections to its guests.
        const NetworkModel& network = world.plan().network;
        if (network.loss > 0 || network.guests > 0)
            membership.excuse_loss_until(world.plan().healed_at);
    }

    std::vector<NodeId> ids;
    MembershipCheck membership;
    TaskCheck tasks;
    AdmissionCheck admission;
    BallotCheck ballots;
    CustodyCheck custody;
    SeatCheck seats;
    AwardCheck awards;
    QuoteCheck quotes;
    RumourCheck rumours;
    HeadCheck heads;
    LostWrites lost;
    EventRetention retention;
    EpochWatch epochs;
    Timings timings;
};

// The clients of a plan.
struct Programs {
    Programs(const Plan& plan, const LostWrites& lost, const EventRetention& retention,
             const Onlookers& onlookers, Findings& findings)
        : survey(survey_time(plan), findings),
          state(writer_setup(plan, plan.load.puts, lost), findings),
          registers(load_setup(plan, plan.load.swaps, writes_settle), findings),
          names(load_setup(plan, plan.load.swaps / swaps_per_listing, writes_settle),
                registers.history(), findings),
          tasks(load_setup(plan, plan.load.tasks, tasks_settle), findings, plan.load.workers,
                plan.healed_at),
          listings(load_setup(plan, plan.load.tasks, tasks_settle), tasks, findings),
          leases(load_setup(plan, plan.load.leases, writes_settle), findings),
          decisions(load_setup(plan, plan.load.decisions, tasks_settle), findings),
          edits(writer_setup(plan, plan.load.edits, lost), findings),
          facts(load_setup(plan, plan.load.facts, tasks_settle), findings),
          features(load_setup(plan, plan.load.features, tasks_settle), findings),
          bids(load_setup(plan, plan.load.bids, tasks_settle), plan, onlookers.tasks, findings),
          asks(load_setup(plan, plan.load.asks, tasks_settle), findings),
          records(load_setup(plan, plan.load.records, tasks_settle), findings),
          acts(load_setup(plan, plan.load.records / 2, tasks_settle), findings),
          claims(load_setup(plan, plan.load.records / 4, tasks_settle), findings),
          questions(load_setup(plan, plan.load.questions, tasks_settle), findings),
          votes(load_setup(plan, plan.load.votes, tasks_settle), findings),
          conflicts(slow_writer_setup(plan, plan.load.conflicts, lost), findings),
          updates(writer_setup(plan, plan.load.updates, lost), plan, findings),
          groups(publisher_setup(plan, plan.load.records + plan.load.events, lost, retention),
                 findings),
          retries(publisher_setup(plan, retry_rate(plan), lost, retention), findings),
          mail(publisher_setup(plan, plan.load.records / 2 + plan.load.mail, lost, retention),
               findings),
          reservations(load_setup(plan, plan.load.reservations, tasks_settle), plan, findings),
          tokens(load_setup(plan, plan.load.tokens, writes_settle), plan, findings),
          steps(step_setup(plan, plan.load.steps, lost, retention), plan, onlookers.epochs,
                findings),
          choices(step_setup(plan, plan.load.steps, lost, retention), plan, onlookers.epochs,
                  findings),
          deploys(step_setup(plan, plan.load.deploys, lost, retention), plan, findings),
          rivals(step_setup(plan, plan.load.deploys, lost, retention), plan, findings),
          budgets(step_setup(plan, plan.load.budgets, lost, retention), plan, findings),
          marks(writer_setup(plan, plan.load.marks, lost), plan, findings),
          expiries(slow_writer_setup(plan, plan.load.expiries, lost), plan, findings),
          walls(wall_setup(plan, lost), plan, findings),
          fleet(load_setup(plan, plan.load.fleet, tasks_settle), plan, findings),
          bank(step_setup(plan, plan.load.transactions, lost, retention), findings),
          outputs(step_setup(plan, plan.load.outputs, lost, retention), findings),
          large(step_setup(plan, plan.load.large, lost, retention), plan, findings),
          schedules(load_setup(plan, plan.load.schedules, writes_settle), plan, findings),
          gates(step_setup(plan, plan.load.limited, lost, retention), plan, findings),
          trips(step_setup(plan, plan.load.trips, lost, retention), plan, onlookers.ids, findings),
          progress(progress_setup(plan), plan, findings),
          watches(watcher_setup(plan), findings),
          members(watcher_setup(plan), findings) {}

    [[nodiscard]] std::vector<Workload*> all() {
        return {&survey,    &state,   &registers,    &tasks,    &listings, &leases,    &decisions,
                &edits,     &facts,   &records,      &acts,     &claims,   &conflicts, &groups,
                &mail,      &watches, &members,      &names,    &bids,     &retries,   &asks,
                &questions, &votes,   &reservations, &features, &tokens,   &steps,     &marks,
                &expiries,  &choices, &walls,        &fleet,    &bank,     &outputs,   &large,
                &schedules, &gates,   &progress,     &updates,  &deploys,  &rivals,    &budgets,
                &trips};
    }

    Survey survey;
    StateLoad state;
    RegisterLoad registers;
    NameSurvey names;
    TaskLoad tasks;
    TaskSurvey listings;
    LeaseLoad leases;
    DecisionLoad decisions;
    EditLoad edits;
    FactLoad facts;
    FeatureLoad features;
    BidLoad bids;
    AskLoad asks;
    RecordLoad records;
    ActLoad acts;
    ClaimLoad claims;
    QuestionLoad questions;
    VoteLoad votes;
    ConflictLoad conflicts;
    UpdateLoad updates;
    GroupLoad groups;
    RetryLoad retries;
    MailLoad mail;
    LimitLoad reservations;
    TokenLoad tokens;
    StepLoad steps;
    ChoiceLoad choices;
    DeployLoad deploys;
    RivalLoad rivals;
    BudgetLoad budgets;
    MarkLoad marks;
    ExpiryLoad expiries;
    WallLoad walls;
    FleetLoad fleet;
    BankLoad bank;
    OutputLoad outputs;
    LargeLoad large;
    ScheduleLoad schedules;
    GateLoad gates;
    TripLoad trips;
    ProgressLoad progress;
    WatchLoad watches;
    MemberWatch members;
};

void conclude(const World& world, Programs& programs, Findings& findings) {
    std::vector<Survey::Truth> truths;
    std::vector<bool> running;
    for (std::uint32_t number = 0; number < world.plan().nodes; ++number) {
        const Host& host = world.host(number);
        running.push_back(host.state() == ProcessState::running);
        truths.push_back({host.id(), running.back(), host.boot()});
    }
    programs.survey.learn(std::move(truths));
    for (Workload* program : programs.all()) program->conclude(world.now());
    check_overlay(world.network().open_connections(), running, world.now(), findings);
}

LoadCounts counts_of(Programs& programs) {
    LoadCounts sum;
    for (const Workload* program : programs.all()) {
        const LoadCounts counts = program->counts();
        sum.puts += counts.puts;
        sum.swaps += counts.swaps;
        sum.tasks += counts.tasks;
        sum.leases += counts.leases;
        sum.decisions += counts.decisions;
        sum.edits += counts.edits;
        sum.answered += counts.answered;
        sum.failed += counts.failed;
        sum.lost += counts.lost;
    }
    return sum;
}

void add_hosts(const World& world, Report& report) {
    for (std::uint32_t number = 0; number < world.plan().nodes; ++number) {
        const Host& host = world.host(number);
        report.turns += host.counts().turns;
        report.inputs += host.counts().inputs;
        report.syncs += host.disk().syncs();
        report.lost_batches += host.disk().lost_batches();
    }
}

}  // namespace

bool Report::ok() const {
    return missing.empty() && violations() == 0;
}

std::uint64_t Report::checks() const {
    std::uint64_t sum = 0;
    for (const auto& [name, result] : invariants) sum += result.checks;
    return sum;
}

std::uint64_t Report::violations() const {
    std::uint64_t sum = 0;
    for (const auto& [name, result] : invariants) sum += result.violations;
    return sum;
}

Result<Report> run(const Options& options) {
    const Result<Plan> plan = default_plan(options);
    if (!plan) return tl::unexpected<Error>(plan.error());
    Report report = run(*plan);
    report.options = options;
    report.missing = missing_from(report, options);
    return report;
}

std::vector<std::string> missing_from(const Report& report, const Options& options) {
    struct Required {
        const char* name;
        std::uint64_t happened;
        bool wanted;
    };

    const FaultCounts& faults = report.faults;
    const bool crashes = options.asked.crashes != 0U;
    const auto required = std::to_array<Required>({
        {"crashes", faults.struck(FaultKind::crash), crashes},
        {"restarts", faults.repaired(FaultKind::crash), crashes},
        {"partitions", faults.struck(FaultKind::cut), options.asked.partitions != 0U},
        {"pauses", faults.struck(FaultKind::pause), true},
        {"puts", report.load.puts, options.load.puts > 0},
        {"cas", report.load.swaps, options.load.swaps > 0},
        {"tasks", report.load.tasks, options.load.tasks > 0},
        {"leases", report.load.leases, has_room(options.load.leases, options)},
        {"decisions", report.load.decisions, has_room(options.load.decisions, options)},
        {"edits", report.load.edits, has_room(options.load.edits, options)},
    });
    std::vector<std::string> missing;
    for (const Required& each : required) {
        if (each.wanted && each.happened == 0) missing.emplace_back(each.name);
    }
    return missing;
}

namespace {

// A world with all who act and look on in it.
struct Scene {
    Scene(const Plan& plan, std::span<Check* const> others)
        : world(plan),
          onlookers(world, findings),
          programs(plan, onlookers.lost, onlookers.retention, onlookers, findings),
          spins(plan.nodes, findings) {
        world.stop_radios_at(plan.healed_at);  // the final requests leave no time for a repair
        programs.tasks.compare_with(onlookers.tasks);
        programs.leases.compare_with(onlookers.ballots);
        programs.registers.compare_with(onlookers.ballots);
        for (Check* other : others) world.watch(*other);
        for (Workload* program : programs.all()) world.engage(*program);
        if (std::ranges::any_of(plan.faults, ends_membership, &Fault::kind)) {
            removals = std::make_unique<RemovalScene>(world, findings);
        }
        if (has_upgrade(plan)) upgrade = std::make_unique<UpgradeScene>(world, findings);
        if (std::ranges::count(plan.faults, FaultKind::recover, &Fault::kind) == 0) return;
        recovery = std::make_unique<RecoveryScene>(world, findings);
    }

    // One step, at most to `end`.  False: somebody spins, and the end may never come.
    bool step(Duration end) {
        world.run_until(std::min(world.now() + trial_step, end));
        findings.set(StateCheck::invariant, world.states());
        for (std::uint32_t number = 0; number < world.plan().nodes; ++number) {
            spins.look(number, world.host(number).counts(), world.now());
            if (!world.host(number).is_stalled()) continue;
            const Interval around{world.now() - trial_step, world.now() + trial_step};
            onlookers.membership.on_stalled(number, around);
        }
        return !spins.found();
    }

    void conclude() {
        world.check_states();
        findings.set(StateCheck::invariant, world.states());
        sim::conclude(world, programs, findings);
        if (removals) removals->load.conclude(world.now());
        if (upgrade) upgrade->load.conclude(world.now());
        if (recovery) recovery->load.conclude(world.now());
    }

    // The earliest, of this invariant or of any.
    [[nodiscard]] std::optional<Break> first_break(const std::string& invariant) const {
        std::optional<Break> earliest;
        for (const auto& [name, result] : findings.results()) {
            if (!result.first || (!invariant.empty() && name != invariant)) continue;
            if (earliest && earliest->first.at <= result.first->at) continue;
            earliest = Break{name, *result.first};
        }
        return earliest;
    }

    Findings findings;
    World world;
    Onlookers onlookers;
    Programs programs;
    SpinCheck spins;
    std::unique_ptr<RemovalScene> removals;
    std::unique_ptr<UpgradeScene> upgrade;
    std::unique_ptr<RecoveryScene> recovery;  // only of a plan with a forced recovery
};

}  // namespace

std::optional<Break> first_break(const Plan& plan, const Trial& trial) {
    Scene scene(plan, {});
    const Duration end = std::min(trial.until, plan.duration);
    while (scene.world.now() < end) {
        const bool goes_on = scene.step(end);
        if (auto broke = scene.first_break(trial.invariant)) return broke;
        if (!goes_on) return std::nullopt;
        if (trial.on_step) trial.on_step();
    }
    if (end < plan.duration) return std::nullopt;
    scene.conclude();
    return scene.first_break(trial.invariant);
}

Report run(const Plan& plan, std::span<Check* const> others,
           const std::function<void(World& world)>& prepare) {
    const auto probes_before = probe_hits();
    Scene scene(plan, others);
    auto& [findings, world, onlookers, programs, spins, removals, upgrade, recovery] = scene;
    if (prepare) prepare(world);
    while (world.now() < plan.duration && scene.step(plan.duration)) {
    }
    if (!spins.found()) scene.conclude();

    Report report;
    report.plan = plan;
    report.faults = world.faults();
    report.network = world.network().counts();
    report.appointments = world.appointments();
    report.signatures_asked = world.verifier().asked();
    report.signatures_computed = world.verifier().computed();
    add_hosts(world, report);
    report.notice = notice_of(onlookers.membership.notice_ms());
    report.times = onlookers.timings.times();
    report.invariants = findings.results();
    report.load = counts_of(programs);
    report.executions = programs.tasks.executions();
    report.trace_hash = world.trace_hash();
    report.register_calls = answered_calls(programs.registers.history());
    report.probes = probe_hits();
    for (std::size_t i = 0; i < report.probes.size(); ++i) {
        report.probes[i].second -= probes_before[i].second;
    }
    return report;
}

ToldRun run_and_tell(const Plan& plan) {
    Chronicle chronicle(ids_of(make_identities(plan.seed, plan.nodes)));
    const std::array<Check*, 1> others = {&chronicle};
    ToldRun told{run(plan, others), {}};
    told.story = chronicle.finish(plan.healed_at, plan.duration);
    return told;
}

}  // namespace starling::sim
