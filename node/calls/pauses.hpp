// Calls that pause and resume skills (starling/pause.hpp).
//
// Values, thread safe.
#pragma once

#include "node/calls/call.hpp"
#include <starling/pause.hpp>

#include <string>

namespace starling {

STARLING_DESCRIBE(PauseOptions, duration, reason, agent, timeout)
STARLING_DESCRIBE(SkillPause, skill, reason, agent, since_ms, until_ms)
STARLING_DESCRIBE(SkillPauses, items)
STARLING_DESCRIBE(ResumedSkill, skill, was_paused)

}  // namespace starling

namespace starling::node {

struct SkillPauseAsk {
    static constexpr Call call{440, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = SkillPause;

    std::string skill;
    PauseOptions options{};
    bool only_extends = false;  // a pause that ends later remains

    Footprint footprint() const {
        return {Target::none(), Growth::steady, Actor::agent(options.agent)};
    }
    STARLING_FIELDS(skill, options, only_extends)
};

struct SkillResumeAsk {
    static constexpr Call call{441, Effect::some, Repeat::admin, Values::small, Causes::none};
    using Answer = ResumedSkill;

    std::string skill;
    Duration timeout = std::chrono::seconds{4};

    Footprint footprint() const { return {Target::none(), Growth::steady, Actor::none()}; }
    STARLING_FIELDS(skill, timeout)
};

struct SkillPausesAsk {
    static constexpr Call call{442, Effect::none};
    using Answer = SkillPauses;

    STARLING_NO_FIELDS
};

}  // namespace starling::node
