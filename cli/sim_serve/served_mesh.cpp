#include "cli/sim_serve/served_mesh.hpp"

#include <algorithm>
#include <utility>

namespace starling::cli {
namespace {

// The world tells a workload neither that a process has started nor that it has resumed.
constexpr Duration absent_host_polled_every = std::chrono::milliseconds{10};
constexpr Duration world_step = std::chrono::milliseconds{100};  // it runs this far past the end

}  // namespace

// Locks expire by the boot-time clock, and one client process may connect to several nodes.
ServedMesh::ServedMesh(sim::Plan plan, std::string directory, VirtualClocks clocks)
    : world_(std::move(plan), sim::BootClocks::shared),
      directory_(std::move(directory)),
      clocks_(clocks),
      stations_(world_.plan().nodes) {
    world_.engage(*this);
}

Duration ServedMesh::boot_offset(std::uint32_t host) const {
    return world_.host(host).moment(world_.now()).boot_time.time_since_epoch() - world_.now();
}

void ServedMesh::show_clocks_of(std::uint32_t host) {
    *clocks_.now = world_.now().count();
    *clocks_.boot = boot_offset(host).count();
}

void ServedMesh::inject(sim::Fault fault) {
    injected_.push_back(world_.inject(std::move(fault)));
}

bool ServedMesh::lift(std::uint64_t number) {
    if (number == 0 || number > injected_.size() || injected_[number - 1] == 0) return false;
    world_.lift(std::exchange(injected_[number - 1], 0));
    return true;
}

bool ServedMesh::restore(std::uint32_t host) {
    if (!stations_.at(host).has_backup) return false;
    world_.recover_from_kept_disk(host);
    return true;
}

// Whether only the conductor ends the absence of this host, which then need not be polled.
bool ServedMesh::is_held(std::uint32_t host) const {
    return std::ranges::any_of(injected_, [&](std::uint32_t number) {
        if (number == 0) return false;
        const sim::Fault& fault = world_.plan().faults[number - 1];
        return sim::row_of(fault.kind).target == sim::Target::host && fault.host == host;
    });
}

// A world cannot be interrupted, so the stops happen inside it, in act().
Result<std::string> ServedMesh::run(Conductor conductor) {
    conductor_ = std::move(conductor);
    while (next_) world_.run_until(world_.now() + world_step);
    return outcome_;
}

void ServedMesh::act(Duration now, sim::Clients& clients) {
    if (!next_) return;
    const auto next = serve_all(now, clients);
    next_ = next.value_or(std::nullopt);
    if (next_) return;
    outcome_ = next.map([&](const auto&) { return world_.trace_hash(); });
    for (Station& station : stations_) station.front.reset();
}

Result<std::optional<Duration>> ServedMesh::serve_all(Duration now, sim::Clients& clients) {
    if (const auto& broken = world_.states().first) {
        return failure(ErrorCode::failed, "invariant_broken", sim::bug_in_node(*broken),
                       "report it with the test and its seed");
    }
    while (true) {
        Duration next = limit_;
        for (std::uint32_t host = 0; host < stations_.size(); ++host) {
            const auto due = serve(host, now, clients);
            if (!due) return tl::unexpected(due.error());
            next = std::min(next, *due);
        }
        if (!std::exchange(has_news_, false) && now < limit_) return std::optional(next);
        auto limit = conductor_({now, std::exchange(crashed_, {})});
        if (!limit || !limit->has_value()) return limit;
        limit_ = **limit;
        for (Station& station : stations_) station.is_touched = true;
    }
}

Result<Duration> ServedMesh::serve(std::uint32_t host, Duration now, sim::Clients& clients) {
    Station& station = stations_[host];
    if (station.is_doomed && clients.state_of(host) == sim::ProcessState::running) {
        clients.kill(host);
        crashed_.push_back(host);
    }
    if (clients.state_of(host) != sim::ProcessState::running) {
        return is_held(host) ? Duration::max() : now + absent_host_polled_every;
    }
    show_clocks_of(host);
    if (!station.front) {
        station.front = std::make_unique<Front>(
            std::make_unique<HostBackend>(clients, world_.host(host), host), [this, host] {
                world_.keep_disk(host);
                stations_[host].has_backup = true;
            });
        auto listens = station.front->listen(directory_ + "/node-" + std::to_string(host + 1));
        if (!listens) return tl::unexpected(listens.error());
    }
    const bool is_due = std::exchange(station.is_touched, false) || station.front->due() <= now;
    if (is_due && station.front->serve(now)) has_news_ = true;
    return station.front->due();
}

void ServedMesh::on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                           Duration now) {
    Station& station = stations_[host];
    if (!station.front) return;
    show_clocks_of(host);
    next_ = now;
    station.is_touched = true;
    HostBackend& backend = station.front->backend();
    const bool is_aimed_at = station.aim.responses > 0 && now <= station.aim.until;
    if (is_aimed_at && backend.awaits(call) && --station.aim.responses == 0) {
        station.is_doomed = true;  // a host cannot be killed while it answers
    }
    if (!station.is_doomed) backend.on_answer(call, body, last);
}

void ServedMesh::on_crash(std::uint32_t host) {
    Station& station = stations_[host];
    station.front.reset();
    station.is_doomed = false;
    has_news_ = true;
    if (next_) next_ = world_.now();
}

}  // namespace starling::cli
