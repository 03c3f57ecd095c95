#include "sim/clients/step_programs.hpp"

#include <utility>

namespace starling::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t subtask_depth_max = 2;
constexpr std::uint64_t stages_max = 6;  // a subtask has fewer
constexpr Duration program_wait_min = 20ms;
constexpr Duration program_wait_max = 2500ms;

std::size_t draw_program(std::vector<StepProgram>& programs, Rng& rng, std::uint64_t depth,
                         bool is_endless);

// Returns a step, or a wait. It adds to `program` what the wait needs.
StepOperation draw_operation(std::vector<StepProgram>& programs, StepProgram& program, Rng& rng,
                             std::uint64_t depth) {
    StepOperation operation;
    const std::uint64_t sort = rng.below(40);
    const Duration duration = rng.between(program_wait_min, program_wait_max);
    if (sort < 4) {
        operation = {.kind = TaskStepKind::sleep, .duration = duration};
    } else if (sort < 10) {
        operation.kind = TaskStepKind::event;
        if (sort == 4) operation.duration = duration;
        ++program.events;
    } else if (sort < 11) {
        operation = {.kind = TaskStepKind::human, .duration = 500ms + duration};
    } else if (sort < 15 && depth < subtask_depth_max) {
        operation.kind = TaskStepKind::subtask;
        operation.is_awaited = sort != 11;
        operation.subtask = draw_program(programs, rng, depth + 1, !operation.is_awaited);
    }
    program.reads_clocks = program.reads_clocks || operation.duration.has_value();
    return operation;
}

std::size_t draw_program(std::vector<StepProgram>& programs, Rng& rng, std::uint64_t depth,
                         bool is_endless) {
    const std::size_t number = programs.size();
    programs.emplace_back();
    StepProgram program{.is_endless = is_endless};
    program.stages.resize(1 + rng.below(stages_max / (depth + 1)));
    std::size_t names = 0;
    for (std::vector<StepOperation>& stage : program.stages) {
        const std::uint64_t width = rng.chance(1, 3) ? 2 + rng.below(2) : 1;
        while (stage.size() < width) {
            stage.push_back(draw_operation(programs, program, rng, depth));
            stage.back().name = "s" + std::to_string(names++);
        }
        if (rng.chance(1, 4)) stage.emplace_back();
    }
    if (is_endless) program.stages.push_back({{.name = "never", .kind = TaskStepKind::event}});
    programs[number] = std::move(program);
    return number;
}

}  // namespace

void draw_step_programs(std::vector<StepProgram>& programs, Rng& rng) {
    draw_program(programs, rng, 0, false);
}

}  // namespace starling::sim
