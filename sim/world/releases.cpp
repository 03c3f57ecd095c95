#include "sim/world/releases.hpp"

#include "features/marks/calls.hpp"
#include "node/kit/mesh_level.hpp"

#include <array>

namespace starling::sim {
namespace {

constexpr Levels old_release{protocol, protocol};
constexpr std::array gated_marks{GatedCall{node::MarkAddAsk::call.number, second_level}};

}  // namespace

bool Releases::install(std::uint32_t host, Release release) {
    Installation& machine = hosts_.at(host);
    const bool stays_new = machine.is_kept_new || machine.is_past_rollback;
    if (release == Release::old_one && stays_new) return false;  // I3
    machine.installed = release;
    return machine.started != release;
}

void Releases::keep_new(std::uint32_t host) {
    hosts_.at(host).installed = Release::new_one;
    hosts_.at(host).is_kept_new = true;
}

// Applies the test that the driver applies before it creates a core.
Levels Releases::start(std::uint32_t host, const RecordSource& disk) {
    Installation& machine = hosts_.at(host);
    const node::MeshLevel stored(old_release, protocol, disk);
    machine.old_one_could_start = !stored.fault();
    if (machine.installed == Release::old_one && stored.fault()) {  // I2
        machine.installed = Release::new_one;
        machine.is_past_rollback = stored.current() == second_level;
        ++refusals_;
    }
    if (machine.installed == Release::old_one && runs_new(host)) ++rollbacks_;
    machine.started = machine.installed;
    if (!runs_new(host)) return old_release;
    return {protocol, second_level, gated_marks};
}

}  // namespace starling::sim
