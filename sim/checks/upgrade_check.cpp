#include "sim/checks/upgrade_check.hpp"

#include "node/services/members/upgrade_frames.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* level_never_falls = "level_never_falls";
constexpr const char* level_needs_a_finish = "level_needs_a_finish";
constexpr const char* level_precedes_data = "level_precedes_data";
constexpr const char* old_release_stays_out = "old_release_stays_out";

}  // namespace

UpgradeCheck::UpgradeCheck(const World& world, Findings& findings)
    : world_(world), findings_(findings), members_(world.plan().nodes) {
    for (const Fault& fault : world.plan().faults) {
        if (fault.kind != FaultKind::repeat) continue;
        repeats_until_ = std::max(repeats_until_, fault.at + fault.lasts);
    }
    for (const char* each :
         {level_never_falls, level_needs_a_finish, level_precedes_data, old_release_stays_out}) {
        findings_.expect(each);
    }
}

void UpgradeCheck::require(bool holds, const char* invariant, Violation violation) {
    findings_.looked(invariant);
    if (!holds) findings_.violated(invariant, std::move(violation));
}

bool UpgradeCheck::is_excused(std::uint32_t host) const {
    return members_[host].is_removed || world_.releases().of(host).is_kept_new;
}

void UpgradeCheck::on_finish_refused(std::uint32_t host, Duration now) {
    --possible_finishes_;
    require(possible_finishes_ > 0 || !is_level_used_, level_needs_a_finish,
            {now, host, "the level rose, but every finish was refused"});
}

void UpgradeCheck::on_level_used(std::uint32_t host, const char* how, Duration now) {
    findings_.looked(level_needs_a_finish);
    if (possible_finishes_ == 0) {
        findings_.violated(level_needs_a_finish,
                           {now, host, std::string(how) + " without a finish"});
    }
    if (!std::exchange(is_level_used_, true)) check_members(now);
}

void UpgradeCheck::check_members(Duration now) {
    for (std::uint32_t host = 0; host < members_.size(); ++host) {
        if (is_excused(host)) continue;
        require(members_[host].has_confirmed, level_needs_a_finish,
                {now, host, "the level rose without its confirmation"});
        if (world_.host(host).state() == ProcessState::down) continue;
        require(world_.releases().runs_new(host), old_release_stays_out,
                {now, host, "the level rose while it ran the old release"});
    }
}

void UpgradeCheck::on_traced(std::uint32_t host, const TraceRecord& record, Duration now) {
    if (record.event == Event::batch_committed || record.event == Event::batch_applied) {
        return on_batch(host, record, now);
    }
    if (record.event != Event::level_raised) return;
    Member& member = members_[host];
    member.level = static_cast<std::uint8_t>(record.fields[0]);
    member.level_batch = world_.host(host).disk().written() + 1;  // traces precede their records
    // A new journal also rises to the level at which the mesh was founded.
    if (member.level < second_level) return;
    on_level_used(host, "it adopted the second level", now);
}

void UpgradeCheck::on_batch(std::uint32_t host, const TraceRecord& record, Duration now) {
    const Writer writer{record.fields[0], record.fields[3]};
    const std::uint64_t counter = record.fields[1];
    const bool is_upgraded = members_[host].level == second_level;
    if (record.event == Event::batch_committed) {
        if (is_upgraded && now > repeats_until_) first_new_counters_.try_emplace(writer, counter);
        return;
    }
    const auto first = first_new_counters_.find(writer);
    if (first == first_new_counters_.end() || counter < first->second) return;
    require(is_upgraded, level_precedes_data,
            {now, host, "it applied a batch of the second level at the first level"});
}

void UpgradeCheck::on_started(std::uint32_t host, Boot /*boot*/, Duration now) {
    Member& member = members_[host];
    member.level = world_.host(host).level();
    require(member.level >= member.durable_level, level_never_falls,
            {now, host, "it started below the level that was durable"});
    member.durable_level = member.level;
    member.level_batch = 0;
    const bool is_bound = is_level_used_ || (member.has_confirmed && !may_be_cancelled_);
    if (is_bound && !is_excused(host)) {
        require(!world_.releases().of(host).old_one_could_start, old_release_stays_out,
                {now, host, "the old release accepts its journal"});
    }
    if (!world_.releases().runs_new(host)) member.has_confirmed = false;
}

void UpgradeCheck::on_fault(const Fault& fault, Phase phase, Duration /*now*/) {
    if (phase != Phase::begins) return;
    if (ends_membership(fault.kind)) members_[fault.host].is_removed = true;
    if (forgets(fault.kind)) members_[fault.host].durable_level = protocol;
}

void UpgradeCheck::on_frame(const FrameSeen& frame) {
    if (frame.level != second_level) return;
    on_level_used(frame.to, "it was sent a frame of the second level", frame.arrived);
}

void UpgradeCheck::on_said(const Told& frame) {
    Member& member = members_[frame.host];
    findings_.looked(level_never_falls);
    if (world_.host(frame.host).level() < member.level) {
        findings_.violated(level_never_falls, {frame.now, frame.host, "its level fell"});
    }
    if (frame.durable >= member.level_batch) member.durable_level = member.level;
    if (frame.kind != node::LevelCheck::kind) return;
    const auto response = decoded<node::LevelCheck>(decoder_, frame.body);
    if (response && response->required >= second_level) member.has_confirmed = true;
}

}  // namespace starling::sim
