#include "node/services/gates/pauses.hpp"

#include "node/policy/standing_rules.hpp"
#include "node/services/gates/gatekeeper.hpp"
#include "node/services/gates/permits.hpp"

#include <algorithm>
#include <memory>
#include <vector>

namespace starling::node {
namespace {

constexpr std::string_view pause_prefix = "starling/skill-pause/";
constexpr std::size_t paused_skills_max = 256;
constexpr std::size_t pauses_deleted_at_once = 4;
constexpr std::uint64_t pause_retention_ms = 3'600'000;  // a slow clock must not miss its end
constexpr std::uint64_t pause_review_ms = 10'000;        // the wall clock may be set meanwhile

struct PauseRecord {
    std::string skill;
    std::string reason;
    std::string agent;
    std::uint64_t since_ms = 0;
    std::uint64_t until_ms = 0;

    STARLING_FIELDS(skill, reason, agent, since_ms, until_ms)
};

std::optional<SkillPause> pause_in(const Value& value) {
    const auto record = unpacked_record<PauseRecord>(value);
    if (!record) return std::nullopt;
    return SkillPause{record->skill, record->reason, record->agent, record->since_ms,
                      record->until_ms};
}

bool pause_lasts_beyond(const SkillPause& pause, std::uint64_t time_ms) {
    return pause.until_ms == 0 || pause.until_ms > time_ms;
}

Error invalid_pause(std::string name, std::string message, std::string hint) {
    return {ErrorCode::invalid, std::move(name), std::move(message), std::move(hint), Changed::no};
}

std::optional<Error> fault_in_paused_skill(const std::string& skill) {
    if (skill.empty()) return invalid_pause("skill_empty", "the skill is empty", "name a skill");
    if (skill.size() <= limits::name_bytes) return std::nullopt;
    return invalid_pause("skill_too_long",
                         "the skill has " + std::to_string(skill.size()) + " bytes",
                         "use at most 256 bytes");
}

std::optional<Error> fault_in_pause(const SkillPauseAsk& ask) {
    if (auto fault = fault_in_paused_skill(ask.skill)) return fault;
    const PauseOptions& options = ask.options;
    if (std::max(options.reason.size(), options.agent.size()) > limits::name_bytes) {
        return invalid_pause("text_too_long",
                             "the reason or the agent of the pause has more than 256 bytes",
                             "use a shorter string");
    }
    const auto& duration = options.duration;
    if (!duration || (*duration > Duration{0} && *duration <= limits::task_duration_max)) {
        return std::nullopt;
    }
    return invalid_pause("duration_out_of_range",
                         "the pause lasts " + std::to_string(count_ms(*duration)) + " ms",
                         "use more than 0 and at most 30 days, or no duration to pause the skill "
                         "until it is resumed");
}

}  // namespace

Pauses::Pauses(const Cores& cores)
    : rules_(cores.rules),
      permits_(cores.permits),
      self_(cores.gossip.id()),
      records_(
          cores, pause_prefix, is_record<PauseRecord>,
          [this](const StrictRecord& replica, bool, const Turn& turn) { follow(replica, turn); }) {}

void Pauses::pause(CallId call, const SkillPauseAsk& ask, const Turn& turn) {
    auto fault = fault_in_pause(ask);
    if (!fault) fault = rules_.foreign_agent(ask.options.agent, self_);
    const std::uint64_t now_ms = wall_ms(turn.now.wall);
    const auto is_other = [&](const auto& each) {
        return each.second.skill != ask.skill && pause_lasts_beyond(each.second, now_ms);
    };
    const auto others = static_cast<std::size_t>(std::ranges::count_if(stored_, is_other));
    if (!fault && others >= paused_skills_max) {
        fault =
            Error{ErrorCode::overloaded, "overloaded", "256 skills are paused, which is the limit",
                  "resume one that starling skill pauses lists", Changed::no};
    }
    if (fault) return turn.out.answer(call, Failed{std::move(*fault)});
    PauseRecord wanted{ask.skill, ask.options.reason, ask.options.agent, now_ms};
    if (const auto& duration = ask.options.duration) {
        const auto length = std::chrono::ceil<std::chrono::milliseconds>(*duration);
        wanted.until_ms = now_ms + static_cast<std::uint64_t>(length.count());
    }
    const bool only_extends = ask.only_extends && wanted.until_ms != 0;
    const auto change = [wanted, only_extends](const Value& current, const Turn&) -> Result<Value> {
        const auto stored = pause_in(current);
        if (only_extends && stored && pause_lasts_beyond(*stored, wanted.until_ms)) return current;
        return packed_record(wanted);
    };
    const auto then = [call](const Result<Value>& value, const Turn& at) {
        if (!value) return at.out.answer(call, Failed{value.error()});
        at.out.answer(call, Ok{pause_in(*value).value_or(SkillPause{})});
    };
    records_.change(skill_record_name(ask.skill), change, then, turn, ask.options.timeout);
    delete_ended(turn);
}

void Pauses::resume(CallId call, const SkillResumeAsk& ask, const Turn& turn) {
    if (auto fault = fault_in_paused_skill(ask.skill)) {
        return turn.out.answer(call, Failed{std::move(*fault)});
    }
    // After an unknown outcome, the change runs again and finds its own deletion.
    const auto resumed = std::make_shared<ResumedSkill>(ResumedSkill{ask.skill});
    const auto change = [resumed](const Value& current, const Turn& at) -> Result<Value> {
        const auto stored = pause_in(current);
        if (stored) resumed->was_paused = pause_lasts_beyond(*stored, wall_ms(at.now.wall));
        return Value();
    };
    const auto then = [call, resumed](const Result<Value>& value, const Turn& at) {
        if (!value) return at.out.answer(call, Failed{value.error()});
        at.out.answer(call, Ok{*resumed});
    };
    records_.change(skill_record_name(ask.skill), change, then, turn, ask.timeout);
}

void Pauses::list(CallId call, const Turn& turn) const {
    if (records_.refuses_listing(call, {}, turn)) return;
    SkillPauses listed;
    for (const auto& [name, each] : stored_) {
        if (pause_lasts_beyond(each, wall_ms(turn.now.wall))) listed.items.push_back(each);
    }
    std::ranges::sort(listed.items, {}, &SkillPause::skill);
    turn.out.answer(call, Ok{std::move(listed)});
}

// I2
void Pauses::delete_ended(const Turn& turn) {
    const std::uint64_t now_ms = wall_ms(turn.now.wall);
    const std::uint64_t old_ms = now_ms - std::min(now_ms, pause_retention_ms);
    const auto change = [old_ms](const Value& current, const Turn&) -> Result<Value> {
        const auto stored = pause_in(current);
        return stored && pause_lasts_beyond(*stored, old_ms) ? current : Value();
    };
    std::size_t deleted = 0;
    for (const auto& [name, each] : stored_) {
        if (pause_lasts_beyond(each, old_ms) || records_.is_changing(name)) continue;
        records_.change(name, change, {}, turn);
        if (++deleted == pauses_deleted_at_once) return;
    }
}

void Pauses::follow(const StrictRecord& replica, const Turn& turn) {
    if (const auto current = pause_in(replica.value)) {
        stored_[replica.name] = *current;
        return review(replica.name, turn.now);
    }
    ends_.clear(replica.name);
    if (const auto gone = stored_.extract(replica.name)) set_paused(gone.mapped().skill, false);
}

void Pauses::review(const std::string& name, Moment now) {
    const SkillPause& current = stored_.at(name);
    const std::uint64_t now_ms = wall_ms(now.wall);
    set_paused(current.skill, pause_lasts_beyond(current, now_ms));
    if (current.until_ms <= now_ms) return ends_.clear(name);
    const auto left = std::min(current.until_ms - now_ms, pause_review_ms);
    ends_.set(name, now.boot_time + std::chrono::milliseconds{static_cast<std::int64_t>(left)});
}

void Pauses::set_paused(const std::string& skill, bool is_paused) {
    if (permits_.is_paused(skill) == is_paused) return;
    permits_.set_paused(skill, is_paused);
    changed_.insert(skill);
}

void Pauses::on_tick(const Turn& turn) {
    records_.on_tick(turn);
    while (const auto name = ends_.take_due(turn.now.boot_time)) review(*name, turn.now);
}

std::optional<BootTime> Pauses::next_deadline() const {
    return earlier(records_.next_deadline(), ends_.next());
}

}  // namespace starling::node
