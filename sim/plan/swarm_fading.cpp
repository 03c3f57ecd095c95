#include "sim/plan/swarm_fading.hpp"

#include "sim/plan/swarm_author.hpp"

namespace starling::sim {

void add_marks_and_expiries(Plan& plan, Rng rng) {
    for (const auto rate : {&Load::marks, &Load::expiries}) {
        const auto drawn = static_cast<std::uint32_t>(scaled(rng, 700, 3000));
        if (rng.chance(1, 5) && plan.load.puts + plan.load.edits > 0) plan.load.*rate = drawn;
    }
}

}  // namespace starling::sim
