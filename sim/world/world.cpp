#include "sim/world/world.hpp"

#include "base/assert.hpp"
#include "gossip/commons.hpp"

#include <algorithm>
#include <functional>
#include <limits>
#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration start_spread = 300ms;
constexpr Duration wall_error = 50ms;  // clocks of machines are never quite equal
constexpr Duration boot_offset_max = 1000h;
constexpr Duration restart_after = 500ms;  // of a process that died with its programs
constexpr std::uint32_t line_of_a_start = std::numeric_limits<std::uint32_t>::max();

enum class WorldDraw : std::uint64_t { start = 1, boot, wall };

Rng rng_of(std::uint64_t seed, WorldDraw purpose, std::uint32_t host) {
    return Rng(seed, 0x776f726cULL << 32U | static_cast<std::uint64_t>(purpose) << 28U | host);
}

}  // namespace

World::World(Plan plan, BootClocks clocks)
    : plan_(std::move(plan)),
      identities_(
          make_identities(plan_.seed, plan_.nodes, newcomers_of(plan_), plan_.network.guests)),
      timetable_(plan_.seed),
      verifier_(identities_),
      adversary_(identities_, plan_.seed),
      newcomers_(plan_.seed, identities_, [this](std::uint32_t host) { start(host); }),
      electorates_(identities_.genesis.voters),
      releases_(plan_.nodes),
      network_(plan_.network, plan_.seed, timetable_, bodies_, *this) {
    network_.end_loss_at(loss_end(plan_));
    network_.let_lie(adversary_);
    if (plan_.buggify) buggify_.emplace(plan_.seed);
    // Memories that voters give up and disks that are lost are more than a mesh stands together.
    const auto loses = [](const Fault& fault) { return forgets(fault.kind); };
    if (buggify_ && std::ranges::any_of(plan_.faults, loses)) {
        buggify_->disarm(BuggifySite::seat_vacated_early);
    }
    // A new voter has no records, so early folds would make nearly every round there fail.
    if (buggify_ && changes_voters(plan_)) buggify_->disarm(BuggifySite::promises_folded_early);
    // A sole voter cannot serve hundreds of tiny results in pieces within the final survey.
    const auto leaves_one = [](const Fault& fault) {
        return fault.kind == FaultKind::voters && fault.amount <= 1;
    };
    if (buggify_ && std::ranges::any_of(plan_.faults, leaves_one)) {
        buggify_->disarm(BuggifySite::result_in_pieces);
    }
    in_force_.resize(plan_.faults.size());
    ended_by_.resize(plan_.nodes);
    for (std::uint32_t line = 0; line < plan_.faults.size(); ++line) {
        const Fault& fault = plan_.faults[line];
        if (Adversary::tells_lies(fault.kind)) adversary_.expect(fault.host);
        plan_.faults[line].number = line + 1;
    }
    make_hosts(clocks);
    if (has_upgrade(plan_)) {
        for (std::uint32_t host = 0; host < plan_.nodes; ++host) {
            choose_release(host, std::bind_front(&Releases::start, &releases_, host));
        }
    }
    if (!newcomers_of(plan_).empty()) engage(newcomers_);
    if (plan_.load.transactions > 0) voter_policy_.keep(bank_policy());
    if (plan_.load.joint) voter_policy_.keep(joint_policy());
    if (plan_.load.limited > 0) voter_policy_.keep(limited_skills_policy());
    if (changes_voters(plan_)) engage(voter_policy_);
}

World::~World() = default;

void World::run_until(Duration until) {
    const BuggifyScope scope(buggify_ ? &*buggify_ : nullptr);
    if (!std::exchange(begun_, true)) begin();
    while (!timetable_.empty() && timetable_.next_time() <= until) {
        const auto due = timetable_.pop();
        now_ = due.at;
        carry_out(due.payload);
    }
    now_ = std::max(now_, until);
}

void World::check_states() {
    for (std::uint32_t host = 0; host < hosts(); ++host) {
        if (const auto* core = hosts_[host]->core()) states_.check_all(host, *core, now_);
    }
}

std::string World::trace_hash() const {
    TraceHash hash = hash_;
    const std::array<std::uint64_t, 2> numbers = {network_.draws(), timetable_.pushed()};
    hash.add_numbers(now_, plan_.nodes, numbers);
    return hash.digest();
}

void World::on_arrival(std::uint32_t host, const Arrival& arrival) {
    for (Check* check : frame_checks_) {
        const std::size_t bytes = arrival.head.size() + bodies_.view(arrival.body).size();
        const Duration sent = arrival.sent > Duration{0} ? arrival.sent : now_;
        check->on_frame({arrival.from.prefix(), host, arrival.head[kind_at], bytes, sent, now_,
                         arrival.head[0]});
    }
    hosts_[host]->on_arrival(arrival, now_);
}

void World::on_link(std::uint32_t host, const node::LinkEvent& event) {
    hosts_[host]->on_link(event, now_);
}

void World::on_dropped(std::uint32_t host, const NodeId& to, Kind kind, DropReason reason) {
    hosts_[host]->on_dropped(to, kind, reason, now_);
}

void World::on_started(std::uint32_t host, Boot boot, Duration now) {
    for (Check* check : checks_) check->on_started(host, boot, now);
}

void World::on_traced(std::uint32_t host, const TraceRecord& record, Duration now) {
    for (Check* check : checks_) check->on_traced(host, record, now);
}

void World::on_answer(std::uint32_t host, CallId call, ByteView body, bool last) {
    const auto leaving = leaving_.find(host);
    if (leaving != leaving_.end() && leaving->second.call == call) {
        timetable_.push(now_, {Happening::departed, leaving->second.line, 0});
    }
    for (Workload* workload : workloads_) workload->on_answer(host, call, body, last, now_);
    schedule_acts();
}

std::span<Check* const> World::listeners_to(Kind kind) const {
    return is_heartbeat(kind) ? heartbeat_checks_ : word_checks_;
}

void World::on_said(const Told& frame) {
    electorates_.on_said(frame);
    for (Check* check : listeners_to(frame.kind)) check->on_said(frame);
}

void World::on_heard(const Told& frame) {
    for (Check* check : listeners_to(frame.kind)) check->on_heard(frame);
}

void World::on_failed(std::uint32_t host) {
    const std::uint32_t cause = disk_error(host);
    end_process(host, cause);
    if (cause == 0) start(host);  // that fault has ended meanwhile
}

std::optional<CallId> World::call(std::uint32_t host, Bytes request) {
    return hosts_.at(host)->call(std::move(request), now_);
}

void World::end_call(std::uint32_t host, CallId call) {
    hosts_.at(host)->end_call(call);
}

void World::kill(std::uint32_t host) {
    if (hosts_.at(host)->state() != ProcessState::running) return;
    end_process(host, 0);
    timetable_.push(now_ + restart_after, {Happening::fault, line_of_a_start, host});
}

ProcessState World::state_of(std::uint32_t host) const {
    return hosts_.at(host)->state();
}

std::uint32_t World::hosts() const {
    return static_cast<std::uint32_t>(hosts_.size());
}

BootTime World::clock_of(std::uint32_t host) const {
    return hosts_.at(host)->moment(now_).boot_time;
}

WallTime World::wall_of(std::uint32_t host) const {
    const Moment now = hosts_.at(host)->moment(now_);
    const node::NodeCore* core = hosts_.at(host)->core();
    return core != nullptr ? core->mesh_time(now) : now.wall;
}

void World::make_hosts(BootClocks clocks) {
    const ProcessModel& process = plan_.process;
    const CoreModel cores{process.cores, process.wake, process.doze, process.rouse};
    if (process.cores > 0) machine_.emplace(cores, timetable_);
    const auto commons = std::make_shared<gossip::Commons>(
        gossip::Commons::salt_of(identities_.genesis.mesh_id()), plan_.seed);
    const auto disks = std::make_shared<DiskCommons>();
    surroundings_ = std::make_unique<const Surroundings>(
        Surroundings{timetable_, network_, bodies_, hash_, verifier_, identities_, commons, disks,
                     effects_, *this, states_, machine_ ? &*machine_ : nullptr, process});
    for (std::uint32_t number = 0; number < plan_.nodes; ++number) {
        HostSetup setup;
        setup.number = number;
        setup.seed = plan_.seed;
        const std::uint32_t clock = clocks == BootClocks::shared ? 0 : number;
        setup.boot_offset =
            rng_of(plan_.seed, WorldDraw::boot, clock).between(Duration{0}, boot_offset_max);
        setup.wall_offset =
            plan_epoch +
            rng_of(plan_.seed, WorldDraw::wall, number).between(-wall_error, wall_error);
        setup.disk = plan_.disk;
        setup.is_cloned = std::ranges::any_of(plan_.faults, [&](const Fault& fault) {
            return fault.kind == FaultKind::return_disk && fault.host == number;
        });
        // A replacement voids a voter's memory, which with a lost disk is one too many.
        if (forgets_a_disk(plan_) && !changes_voters(plan_)) setup.voting = Voting::keep;
        const Identity& identity = identities_.nodes[number];
        if (number + 1 == plan_.nodes) setup.ephemeral = plan_.process.ephemeral;
        if (!identity.via.empty() || setup.ephemeral > Duration{}) setup.voting = Voting::decline;
        hosts_.push_back(std::make_unique<Host>(setup, *surroundings_));
        if (machine_) machine_->place(*hosts_.back());
        network_.add(
            {identity.key.id(), identity.curve, identity.address, &hosts_.back()->clock()});
    }
}

// A start is the restart of a host that never ran.
void World::start_founders() {
    const std::vector<std::uint32_t> newcomers = newcomers_of(plan_);
    for (std::uint32_t host = 0; host < plan_.nodes; ++host) {
        if (std::ranges::find(newcomers, host) != newcomers.end()) continue;
        const Duration at =
            rng_of(plan_.seed, WorldDraw::start, host).between(Duration{0}, start_spread);
        timetable_.push(at, {Happening::fault, line_of_a_start, host});
    }
}

void World::begin() {
    start_founders();
    if (plan_.graph.shape != GraphShape::full)
        timetable_.push(plan_.graph.from, {Happening::graph, 0, 0});
    for (std::uint32_t line = 0; line < plan_.faults.size(); ++line) {
        const Fault& fault = plan_.faults[line];
        const auto appoint = [&](Duration at, Phase phase) {
            timetable_.push(at, {Happening::fault, line, static_cast<std::uint64_t>(phase)});
        };
        if (fault.kind == FaultKind::restore_disk) {
            timetable_.push(kept_at(fault), {Happening::disk_kept, line, 0});
        }
        appoint(fault.at, Phase::begins);
        if (row_of(fault.kind).has_end) appoint(end_of(fault), Phase::ends);
    }
    acts_due_.assign(workloads_.size(), Duration::max());
    looks_due_.assign(checks_.size(), Duration::max());
    schedule_acts();
    schedule_looks();
}

void World::carry_out(const Appointment& due) {
    switch (due.what) {
        case Happening::arrival:
        case Happening::dial_step:
        case Happening::link_outcome:
        case Happening::peer_gone:
        case Happening::unacked:
        case Happening::dial_expired:
        case Happening::acknowledged:
        case Happening::stray:
            return network_.on_due(due, now_);
        case Happening::turn:
        case Happening::wake:
        case Happening::synced:
        case Happening::piece:
            return hosts_[due.subject]->on_due(due, now_);
        case Happening::core:
            return machine_->on_due(due, now_);
        case Happening::fault:
            if (due.subject == line_of_a_start) {
                return start(static_cast<std::uint32_t>(due.stamp));
            }
            return carry_out(plan_.faults[due.subject], static_cast<Phase>(due.stamp));
        case Happening::graph:
            return follow_graph();
        case Happening::disk_kept:
            return hosts_[plan_.faults[due.subject].host]->keep_disk();
        case Happening::departed:
            return depart(due.subject);
        case Happening::workload:
            return act(due.subject);
        case Happening::checkpoint:
            return look(due.subject);
    }
}

Duration World::end_of(const Fault& fault) const {
    return std::min(fault.at + fault.lasts, plan_.healed_at);
}

void World::start(std::uint32_t host) {
    if (hosts_[host]->state() != ProcessState::down || gone_.contains(host)) return;
    if (!hosts_[host]->start(now_)) {
        ended_by_[host] = disk_error(host);
        STARLING_ASSERT(ended_by_[host] > 0);
        return;
    }
    schedule_looks();
}

void World::crash(std::uint32_t host) {
    hosts_[host]->crash(now_);
    leaving_.erase(host);
    for (Workload* workload : workloads_) workload->on_crash(host);
    schedule_acts();
}

// By itself, because of the fault on this line.
void World::end_process(std::uint32_t host, std::uint32_t line) {
    crash(host);
    ended_by_[host] = line;
    for (Check* check : checks_) check->on_ended(host, now_);
    schedule_looks();
}

void World::act(std::uint32_t workload) {
    if (acts_due_[workload] != now_) return;  // an earlier act took its place
    acts_due_[workload] = Duration::max();
    workloads_[workload]->act(now_, *this);
    schedule_acts();
}

void World::look(std::uint32_t check) {
    if (looks_due_[check] != now_) return;  // an earlier look took its place
    looks_due_[check] = Duration::max();
    const auto wanted = checks_[check]->next_time();
    if (wanted && *wanted <= now_) checks_[check]->on_time(now_);
    schedule_looks();
}

void World::schedule_acts() {
    for (std::uint32_t number = 0; number < acts_due_.size(); ++number) {
        const auto next = workloads_[number]->next_time();
        if (!next) continue;
        const Duration due = std::max(*next, now_);
        if (due >= acts_due_[number]) continue;
        acts_due_[number] = due;
        timetable_.push(due, {Happening::workload, number, 0});
    }
}

void World::schedule_looks() {
    for (std::uint32_t number = 0; number < looks_due_.size(); ++number) {
        const auto wanted = checks_[number]->next_time();
        if (!wanted || *wanted >= looks_due_[number]) continue;
        looks_due_[number] = std::max(*wanted, now_);
        timetable_.push(looks_due_[number], {Happening::checkpoint, number, 0});
    }
}

}  // namespace starling::sim
