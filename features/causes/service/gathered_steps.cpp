#include "features/causes/service/gathered_steps.hpp"

#include "base/characters.hpp"
#include "features/causes/calls.hpp"
#include "node/services/state/state_values.hpp"

#include <array>
#include <tuple>
#include <utility>

namespace starling::node {
namespace {

// By StepKind. S stands for the subject, and N for the name, or the subject if there is no name.
constexpr auto step_phrases = std::to_array<std::string_view>({
    "began a trace",
    "set S",
    "deleted S",
    "offered N",
    "bid for N",
    "was awarded N",
    "started N",
    "finished N",
    "failed N",
    "cancelled N",
    "published N",
    "handled N",
    "sent a message to N",
    "received a message from N",
    "began N on S",
    "ended N on S",
    "asked for a vote on S",
    "voted on S",
    "decided S",
    "reserved from N",
    "settled with N",
    "released to N",
    "found a conflict on S",
    "resolved the conflict on S",
    "asked N",
    "answered N",
    "read S",
});
static_assert(step_phrases.size() == static_cast<std::size_t>(last_of(StepKind{})) + 1);

std::string phrase_of_step(const CauseStep& step) {
    if (step.kind == StepKind::trace && step.name == transaction_step_name)
        return "committed " + step.name;
    if (step.kind == StepKind::trace && !step.reason.empty()) return step.reason;
    const bool is_act = step.kind == StepKind::act || step.kind == StepKind::act_end;
    if (is_act && step.name == claim_step_name && step.subject.empty()) return "ended a claim";
    std::string name = step.name;
    if (name.empty()) name = is_act ? "an act" : step.subject;
    std::string what;
    for (const char letter : step_phrases.at(static_cast<std::size_t>(step.kind))) {
        if (letter == 'S' || letter == 'N') {
            what += letter == 'S' ? step.subject : name;
        } else {
            what += letter;
        }
    }
    return what;
}

LackedWrite lacked_write_of(const crdt::Dot& dot, const GatheredSteps& all,
                            const gossip::Gossip& members) {
    LackedWrite lacked;
    lacked.step = step_hex(write_step_id(dot));
    lacked.node = dot.origin.node.hex();
    lacked.node_name = member_name_of(members, dot.origin.node);
    lacked.version = version_text(dot);
    if (const GatheredStep* write = all.find(write_step_id(dot))) {
        lacked.key = shown_step_text(write->subjects.front());
        lacked.agent = shown_step_text(write->agent);
        lacked.detail = shown_step_text(write->detail);
        lacked.at_us = write->at_us;
    }
    return lacked;
}

// The coordinator of a vote records its ballots, and an elector's node the handling of its request.
NodeId node_of_agent(const GatheredStep& step, const GatheredSteps& all) {
    if (step.kind != StepKind::ballot || step.causes.empty()) {
        return step.agent_node.value_or(step.node);
    }
    const GatheredStep* latest = nullptr;
    for (const auto& [id, other] : all.steps) {
        const bool is_request = other.kind == StepKind::handle && other.agent == step.agent &&
                                !other.causes.empty() &&
                                other.causes.front().step == step.causes.front().step;
        if (is_request && (latest == nullptr || other.at_us > latest->at_us)) latest = &other;
    }
    return latest == nullptr ? step.node : latest->node;
}

// The node that cancels a task does not know its skill, which the offer names.
const std::string& name_in_story(const GatheredStep& step, const GatheredSteps& all) {
    const bool lacks_name =
        step.kind == StepKind::cancel && step.name.empty() && !step.causes.empty();
    const GatheredStep* offer = lacks_name ? all.find(step.causes.back().step) : nullptr;
    return offer == nullptr ? step.name : offer->name;
}

// Two nodes may record these steps, and only one of them knows the handler or the agent.
bool lacks_origin(const GatheredStep& step) {
    if (step.kind == StepKind::write) return step.causes.empty();
    const bool is_end = step.kind == StepKind::cancel || step.kind == StepKind::failure;
    return is_end && step.agent.empty() && !step.name.empty();
}

std::tuple<bool, std::uint64_t, StepSource> rank_among_repeats(const GatheredStep& step) {
    return {lacks_origin(step), step.at_us, step.source};
}

void keep_gathered(GatheredSteps& all, GatheredStep step) {
    const GatheredStep* known = all.find(step.id);
    if (known == nullptr && all.steps.size() >= GatheredSteps::steps_max) {
        all.truncated = true;
    } else if (known == nullptr || rank_among_repeats(step) < rank_among_repeats(*known)) {
        const StepId id = step.id;
        all.steps[id] = std::move(step);
    }
}

}  // namespace

void GatheredSteps::take(const NodeId& from, const StepsGiven& given) {
    truncated = truncated || given.truncated;
    if (since_ms == 0 || (given.since_ms != 0 && given.since_ms < since_ms)) {
        since_ms = given.since_ms;
    }
    StepHead head;
    for (const StepsOfNode& found : given.found) {
        const StepSource source = found.node == from ? StepSource::node : StepSource::copy;
        for (ByteView rest = found.steps; take_step(rest, head);) {
            auto step = decoded_step(head.bytes);
            if (step) keep_gathered(*this, {std::move(*step), found.node, source});
        }
    }
}

const GatheredStep* GatheredSteps::find(StepId id) const {
    const auto found = steps.find(id);
    return found == steps.end() ? nullptr : &found->second;
}

std::string member_name_of(const gossip::Gossip& members, const NodeId& node) {
    const auto member = members.member(node);
    return member && member->claim ? member->claim->name : std::string();
}

std::string shown_step_text(const std::string& text) {
    return first_broken(text) == std::string_view::npos ? text : printable(text);
}

CauseStep shown_step(const GatheredStep& step, const GatheredSteps& all,
                     const gossip::Gossip& members) {
    CauseStep shown;
    shown.id = step_hex(step.id);
    shown.trace = step.trace.hex();
    shown.at_us = step.at_us;
    shown.agent = shown_step_text(step.agent);
    const NodeId node = node_of_agent(step, all);
    shown.node = node.hex();
    shown.node_name = member_name_of(members, node);
    shown.kind = step.kind;
    shown.subject = shown_step_text(step.subjects.front());
    shown.name = shown_step_text(name_in_story(step, all));
    for (const std::string& other : std::span(step.subjects).subspan(1)) {
        shown.others.push_back(shown_step_text(other));
    }
    shown.reason = shown_step_text(step.reason);
    shown.what = phrase_of_step(shown);
    shown.detail = shown_step_text(step.detail);
    for (const Cause& cause : step.causes) shown.causes.push_back(step_hex(cause.step));
    shown.behind = step.behind;
    for (const crdt::Dot& dot : step.lacked) {
        shown.lacked.push_back(lacked_write_of(dot, all, members));
    }
    shown.source = step.source;
    return shown;
}

}  // namespace starling::node
