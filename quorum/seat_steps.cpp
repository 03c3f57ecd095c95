#include "quorum/seat_steps.hpp"

#include <algorithm>
#include <tuple>

namespace starling::quorum {
namespace {

using Action = Step::Action;

struct Situation {
    const Electorate& electorate;
    const Wishes& wishes;
    const Absences& absences;
    BootTime now;

    [[nodiscard]] bool is_leaving(const NodeId& node) const {
        return std::ranges::find(wishes.leaving, node) != wishes.leaving.end();
    }

    [[nodiscard]] bool is_replaceable(const NodeId& node) const {
        const auto absence = absences.find(node);
        return absence != absences.end() && now - absence->second.since >= wishes.replace_after;
    }

    [[nodiscard]] bool is_overdue(const NodeId& node) const {
        const auto absence = absences.find(node);
        if (absence == absences.end()) return false;
        return now - absence->second.since >= absence->second.kept_for ||
               (wishes.is_urgent && is_replaceable(node));
    }

    // The seats that are missed least come first.
    [[nodiscard]] std::vector<NodeId> by_dispensability() const {
        const auto rank = [&](const NodeId& node) {
            return std::tuple(electorate.seat_of(node)->is_vacant(), absences.contains(node),
                              is_leaving(node), node);
        };
        std::vector<NodeId> nodes(electorate.nodes().begin(), electorate.nodes().end());
        std::ranges::sort(nodes, std::ranges::greater(), rank);
        return nodes;
    }

    [[nodiscard]] std::optional<Step> vacating() const {
        if (!electorate.may_vacate()) return std::nullopt;
        for (const NodeId& node : electorate.seated()) {
            if (is_overdue(node)) return Step{Action::vacate, {node}};
        }
        return std::nullopt;
    }

    // Of two seats that are removed together, one must be vacant.
    [[nodiscard]] Step shrinking() const {
        std::vector<NodeId> nodes = by_dispensability();
        const bool vacates = electorate.step() == 2 && !electorate.has_vacant();
        nodes.resize(vacates ? 1 : electorate.step());
        return {vacates ? Action::vacate : Action::shrink, nodes};
    }

    // I1
    [[nodiscard]] std::optional<Step> passing() const {
        if (wishes.spares.empty()) return std::nullopt;
        for (const NodeId& node : by_dispensability()) {
            const bool may = electorate.seat_of(node)->is_vacant() ||
                             (!electorate.has_vacant() && electorate.may_vacate());
            if (may && (is_replaceable(node) || is_leaving(node))) {
                return Step{Action::pass, {node}};
            }
        }
        return std::nullopt;
    }

    [[nodiscard]] bool pairs() const {
        return electorate.size() == 1 && is_leaving(electorate.nodes().front()) &&
               !wishes.spares.empty();
    }

    [[nodiscard]] bool grows() const {
        return wishes.count > electorate.size() && wishes.spares.size() >= electorate.step() &&
               !electorate.has_vacant() && absences.empty();
    }
};

}  // namespace

std::optional<Step> next_step(const Electorate& electorate, const Wishes& wishes,
                              const Absences& absences, BootTime now) {
    const Situation situation{electorate, wishes, absences, now};
    if (wishes.shrinks(electorate)) return situation.shrinking();
    if (auto step = situation.passing()) return step;
    if (auto step = situation.vacating()) return step;
    if (situation.pairs()) return Step{Action::pair};
    return situation.grows() ? std::optional(Step{Action::grow}) : std::nullopt;
}

std::optional<BootTime> next_step_at(const Wishes& wishes, const Absences& absences, BootTime now) {
    std::optional<BootTime> next;
    for (const auto& [node, absence] : absences) {
        for (const Duration after : {wishes.replace_after, absence.kept_for}) {
            if (absence.since + after > now) next = earlier(next, absence.since + after);
        }
    }
    return next;
}

}  // namespace starling::quorum
