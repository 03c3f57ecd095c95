// A simulated mesh whose nodes serve real clients on Unix sockets. Another process, the conductor,
// decides how far virtual time advances.
//
//      stop: the conductor runs the clients ──limit──> the world runs ──┐
//        ^                                                              |
//        └──── the limit is reached, or a client may have input ────────┘
//
// Invariants:
//   I1  Equal plans, limits and client requests give equal responses and an equal trace hash.
//   I2  A node has a socket only while it has a process. A paused node leaves its socket unread.
//   I3  Clients act only during a stop, so the kernel adds no randomness.
//
// Not thread safe.
#pragma once

#include "cli/sim_serve/front.hpp"
#include "cli/sim_serve/virtual_clocks.hpp"
#include "sim/world/world.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace starling::cli {

// A crash between a commit and its response. The node starts again half a second later.
struct AimedCrash {
    std::uint64_t responses = 0;  // the last of these is never sent; 0: no crash is aimed
    Duration until{};             // it does not strike later
};

struct MeshStop {
    Duration now{};
    std::vector<std::uint32_t> crashed;  // the hosts that aimed crashes struck since the last stop
};

class ServedMesh final : private sim::Workload {
public:
    // Returns the time of the next stop at the latest, or nothing to end the run.
    using Conductor = std::function<Result<std::optional<Duration>>(const MeshStop& stop)>;

    // The sockets are `directory`/node-1 and so on.
    ServedMesh(sim::Plan plan, std::string directory, VirtualClocks clocks);

    // What the host's boot-time clock shows, less the world's time.
    [[nodiscard]] Duration boot_offset(std::uint32_t host) const;

    // Returns the trace hash. Errors: the conductor's, and those of a socket that cannot be made.
    [[nodiscard]] Result<std::string> run(Conductor conductor);

    // Replaces the host's earlier aim.
    void aim(std::uint32_t host, AimedCrash crash) { stations_.at(host).aim = crash; }

    // The conductor calls these during a stop. A fault lasts until it is lifted, and faults are
    // numbered from 1 in the order of inject(). False: there is no such fault, or no backup.
    void inject(sim::Fault fault);
    [[nodiscard]] bool lift(std::uint64_t number);
    [[nodiscard]] bool restore(std::uint32_t host);

private:
    struct Station {
        std::unique_ptr<Front> front;
        AimedCrash aim;
        bool is_touched = false;  // its clients or its host have acted
        bool is_doomed = false;   // an aimed crash has withheld a response
        bool has_backup = false;
    };

    [[nodiscard]] std::optional<Duration> next_time() const override { return next_; }

    void act(Duration now, sim::Clients& clients) override;
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;

    void conclude(Duration /*now*/) override {}

    [[nodiscard]] sim::LoadCounts counts() const override { return {}; }

    void show_clocks_of(std::uint32_t host);
    [[nodiscard]] bool is_held(std::uint32_t host) const;

    // Each returns when it must be called again.
    [[nodiscard]] Result<Duration> serve(std::uint32_t host, Duration now, sim::Clients& clients);
    [[nodiscard]] Result<std::optional<Duration>> serve_all(Duration now, sim::Clients& clients);

    sim::World world_;
    std::string directory_;
    VirtualClocks clocks_;
    std::vector<Station> stations_;
    std::vector<std::uint32_t> injected_;  // their numbers in the world; 0 once lifted
    Conductor conductor_;
    std::optional<Duration> next_ = Duration{0};  // nothing once the run has ended
    Duration limit_{};
    bool has_news_ = false;  // for clients
    std::vector<std::uint32_t> crashed_;
    Result<std::string> outcome_;
};

}  // namespace starling::cli
