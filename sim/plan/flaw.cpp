#include "sim/plan/flaw.hpp"

#include "sim/plan/fields.hpp"
#include "sim/plan/swarm_moves.hpp"
#include "sim/world/identities.hpp"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

namespace starling::sim {
namespace {

// The flaws of one fault, the first of each part.
class FaultJudge {
public:
    FaultJudge(const Plan& plan, std::size_t index)
        : plan_(plan), index_(index), fault_(plan.faults[index]), row_(row_of(fault_.kind)) {}

    std::optional<PlanFlaw> flaw() const {
        for (const auto check :
             {&FaultJudge::begin, &FaultJudge::target, &FaultJudge::amount, &FaultJudge::end}) {
            if (auto flaw = (this->*check)()) return flaw;
        }
        if (fault_.kind == FaultKind::join) return newcomer();
        if (!forgets(fault_.kind)) return std::nullopt;
        if (fault_.kind == FaultKind::return_disk) return returned_disk();
        if (auto flaw = kept_disk()) return flaw;
        return forgotten_disk();
    }

private:
    std::optional<PlanFlaw> begin() const {
        if (fault_.at < Duration{0}) return flawed(PlanPart::at, "begins before the run");
        if (fault_.at >= plan_.healed_at) {
            return flawed(PlanPart::at, "begins at " + time_text(fault_.at) +
                                            ", but faults must begin before healed_at=" +
                                            time_text(plan_.healed_at));
        }
        if (index_ == 0 || fault_.at >= plan_.faults[index_ - 1].at) return std::nullopt;
        return flawed(PlanPart::at, "begins before the fault above it");
    }

    std::optional<PlanFlaw> target() const {
        if (row_.target == Target::host) return missing(fault_.host);
        if (fault_.left.empty() || fault_.right.empty()) {
            return flawed(PlanPart::target, "has a side without nodes");
        }
        std::vector<std::uint32_t> hosts(fault_.left);
        hosts.insert(hosts.end(), fault_.right.begin(), fault_.right.end());
        std::ranges::sort(hosts);
        if (auto flaw = missing(hosts.back())) return flaw;
        const auto twice = std::ranges::adjacent_find(hosts);
        if (twice == hosts.end()) return std::nullopt;
        return flawed(PlanPart::target, "names node " + std::to_string(*twice + 1) + " twice");
    }

    std::optional<PlanFlaw> missing(std::uint32_t host) const {
        if (host < plan_.nodes) return std::nullopt;
        return flawed(PlanPart::target, "names node " + std::to_string(std::uint64_t{host} + 1) +
                                            ", but the scenario has " +
                                            std::to_string(plan_.nodes));
    }

    std::optional<PlanFlaw> amount() const {
        if (row_.amount == Amount::none) return std::nullopt;
        const AmountRow range = amount_of(fault_.kind);
        if (fault_.amount >= range.min && fault_.amount <= range.max) return std::nullopt;
        const auto shown = [&](std::int64_t value) { return amount_text(row_.amount, value); };
        return flawed(PlanPart::amount, "has the amount " + shown(fault_.amount) + ", expected " +
                                            shown(range.min) + " to " + shown(range.max));
    }

    std::optional<PlanFlaw> end() const {
        if (!row_.has_end) return std::nullopt;
        if (fault_.lasts > Duration{0} && fault_.lasts <= plan_duration_max) return std::nullopt;
        return flawed(PlanPart::lasts, "lasts " + time_text(fault_.lasts) +
                                           ", expected more than 0s and at most " +
                                           time_text(plan_duration_max));
    }

    std::optional<PlanFlaw> newcomer() const {
        const std::string name = "names node " + std::to_string(fault_.host + 1);
        const std::uint32_t voters = voters_among(plan_.nodes);
        if (fault_.host < voters) {
            return flawed(PlanPart::target, name + ", which is a voter: only nodes from " +
                                                std::to_string(voters + 1) + " on can join");
        }
        const auto own = plan_.faults.begin() + static_cast<std::ptrdiff_t>(index_);
        const bool again = std::any_of(plan_.faults.begin(), own, [&](const Fault& fault) {
            return fault.kind == FaultKind::join && fault.host == fault_.host;
        });
        if (!again) return std::nullopt;
        return flawed(PlanPart::target, name + ", which has already joined");
    }

    std::optional<PlanFlaw> kept_disk() const {
        if (fault_.kind != FaultKind::restore_disk) return std::nullopt;
        if (kept_at(fault_) >= kept_disk_min) return std::nullopt;
        return flawed(PlanPart::amount, "restores the disk as of " + time_text(kept_at(fault_)) +
                                            ", expected " + time_text(kept_disk_min) + " or later");
    }

    std::optional<PlanFlaw> returned_disk() const {
        const Fault* last = nullptr;
        for (std::size_t index = 0; index < index_; ++index) {
            if (forgets(plan_.faults[index].kind)) last = &plan_.faults[index];
        }
        if (last != nullptr && last->kind == FaultKind::restore_disk && last->host == fault_.host) {
            return std::nullopt;
        }
        return flawed(PlanPart::at, "does not follow a restore-disk of the same node");
    }

    std::optional<PlanFlaw> forgotten_disk() const {
        if (plan_.nodes < lost_disk_nodes_min) {
            return flawed(PlanPart::target, "needs " + std::to_string(lost_disk_nodes_min) +
                                                " nodes, but the scenario has " +
                                                std::to_string(plan_.nodes));
        }
        const auto own = plan_.faults.begin() + static_cast<std::ptrdiff_t>(index_);
        const auto before = [](const Fault& fault) { return forgets(fault.kind); };
        if (std::find_if(plan_.faults.begin(), own, before) == own) return std::nullopt;
        return flawed(PlanPart::at,
                      "follows another one, but a scenario can lose or restore at most one disk");
    }

    PlanFlaw flawed(PlanPart part, const std::string& what) const {
        return {part, index_, "this " + std::string(row_.word) + ' ' + what};
    }

    const Plan& plan_;
    std::size_t index_;
    const Fault& fault_;
    const FaultRow& row_;
};

std::optional<PlanFlaw> flaw_of_fields(const Plan& plan) {
    for (std::size_t index = 0; index < plan_fields().size(); ++index) {
        const PlanField& field = plan_fields()[index];
        if (auto what = range_missed(field, field.read(plan))) {
            return PlanFlaw{PlanPart::field, index, *what};
        }
    }
    if (plan.healed_at <= plan.duration) return std::nullopt;
    const auto field = std::ranges::find(plan_fields(), "healed_at", &PlanField::name);
    return PlanFlaw{PlanPart::field, static_cast<std::size_t>(field - plan_fields().begin()),
                    "healed_at is " + time_text(plan.healed_at) +
                        ", after the end at duration=" + time_text(plan.duration)};
}

std::optional<PlanFlaw> flaw_of_moves(const Plan& plan) {
    const std::vector<std::uint32_t> newcomers = newcomers_of(plan);
    std::set<std::uint32_t> moved(newcomers.begin(), newcomers.end());  // in nobody's mesh file
    for (std::size_t index = 0; index < plan.faults.size(); ++index) {
        if (!changes_address(plan.faults[index].kind)) continue;
        moved.insert(plan.faults[index].host);
        if (moved.size() < plan.nodes) continue;
        return PlanFlaw{
            PlanPart::target, index,
            "this move changes the address of every node, but one must keep its address"};
    }
    return std::nullopt;
}

std::optional<PlanFlaw> flaw_of_ephemeral(const Plan& plan) {
    if (plan.process.ephemeral == Duration{} || plan.nodes > voters_among(plan.nodes))
        return std::nullopt;
    const auto field = std::ranges::find(plan_fields(), "ephemeral", &PlanField::name);
    return PlanFlaw{PlanPart::field, static_cast<std::size_t>(field - plan_fields().begin()),
                    "ephemeral applies to the last host, which must not be a first voter"};
}

std::optional<PlanFlaw> flaw_of_guests(const Plan& plan) {
    if (plan.network.guests <= guests_max(plan)) return std::nullopt;
    const auto field = std::ranges::find(plan_fields(), "relayed", &PlanField::name);
    return PlanFlaw{PlanPart::field, static_cast<std::size_t>(field - plan_fields().begin()),
                    "relayed counts hosts beyond the first five, in a plan without an operator's "
                    "actions or changes of address"};
}

// The clients of `records` and `mail` account for all mail in the mesh.
std::optional<PlanFlaw> flaw_of_progress(const Plan& plan) {
    if (plan.load.progress == 0 || plan.load.records + plan.load.mail == 0) return std::nullopt;
    const auto field = std::ranges::find(plan_fields(), "progress", &PlanField::name);
    return PlanFlaw{PlanPart::field, static_cast<std::size_t>(field - plan_fields().begin()),
                    "progress cannot be combined with records or mail: set them to 0/s"};
}

std::optional<PlanFlaw> flaw_of_graph(const Plan& plan) {
    const GraphModel& graph = plan.graph;
    if (graph.shape == GraphShape::full) return std::nullopt;
    const auto flawed = [](std::string_view name, std::string what) {
        const auto field = std::ranges::find(plan_fields(), name, &PlanField::name);
        return PlanFlaw{PlanPart::field, static_cast<std::size_t>(field - plan_fields().begin()),
                        std::move(what)};
    };
    if (plan.nodes > graph_nodes_max) {
        return flawed("shape", "a graph has at most " + std::to_string(graph_nodes_max) +
                                   " nodes, but the scenario has " + std::to_string(plan.nodes));
    }
    if (graph.from < graph.until) return std::nullopt;
    return flawed("shape", "the graph ends at until=" + time_text(graph.until) +
                               ", which is not after from=" + time_text(graph.from));
}

}  // namespace

std::optional<PlanFlaw> flaw_of(const Plan& plan) {
    if (auto flaw = flaw_of_fields(plan)) return flaw;
    for (std::size_t index = 0; index < plan.faults.size(); ++index) {
        if (auto flaw = FaultJudge(plan, index).flaw()) return flaw;
    }
    if (auto flaw = flaw_of_graph(plan)) return flaw;
    if (auto flaw = flaw_of_guests(plan)) return flaw;
    if (auto flaw = flaw_of_ephemeral(plan)) return flaw;
    if (auto flaw = flaw_of_progress(plan)) return flaw;
    return flaw_of_moves(plan);
}

Result<void> check_plan(const Plan& plan) {
    const auto flaw = flaw_of(plan);
    if (!flaw) return {};
    const std::string where =
        flaw->part == PlanPart::field ? "" : "fault " + std::to_string(flaw->index + 1) + ": ";
    return failure(ErrorCode::invalid, "plan_invalid", where + flaw->what);
}

Result<void> check_for_own_clients(const Plan& plan) {
    if (plan.graph.shape == GraphShape::full || plan.graph.from <= plan.healed_at) {
        return check_plan(plan);
    }
    return failure(ErrorCode::invalid, "plan_invalid",
                   "the graph begins at from=" + time_text(plan.graph.from) +
                       ", but it must begin by healed_at=" + time_text(plan.healed_at),
                   "begin it earlier, or raise healed_at and duration");
}

}  // namespace starling::sim
