// The backend of a Node whose core runs on a simulated host, for one life of that host's process.
//
// Invariants:
//   I1  The end of a call reaches the core after the call itself, and a turn follows it, as in the
//       real driver. Clients::end_call does neither, so a call of our own goes before and after it.
//   I2  After close(), nothing reaches the host and no sink is called.
//
// Not thread safe.
#pragma once

#include "runtime/backend/backend.hpp"
#include "sim/clients/workload.hpp"

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace starling::cli {

class HostBackend final : public io::Backend {
public:
    // `clients` and `host` outlive it.
    HostBackend(sim::Clients& clients, const sim::Host& host, std::uint32_t number)
        : clients_(clients), host_(host), number_(number) {}

    [[nodiscard]] CallId call(Bytes request, io::AnswerSink sink) override;
    void end_call(CallId call) override;
    Result<void> close(Duration within) override;
    [[nodiscard]] Error refused() const override;

    [[nodiscard]] bool closed() const override { return is_closed_; }

    [[nodiscard]] bool ready() const override { return host_.ready(); }

    [[nodiscard]] bool healthy() const override { return !is_closed_; }

    [[nodiscard]] const NodeId& id() const override { return host_.id(); }

    [[nodiscard]] const std::string& bound() const override { return address_; }

    [[nodiscard]] io::Driver* driver() const override { return nullptr; }

    [[nodiscard]] bool has_synced() const {
        return host_.disk().durable() == host_.disk().written();
    }

    // Whether a client waits for an answer to this call.
    [[nodiscard]] bool awaits(CallId call) const { return sinks_.contains(call.value); }

    void on_answer(CallId call, ByteView body, bool last);

    // I1. REQUIRES: the host is not in a turn.
    void pass_on_ends();

private:
    std::optional<CallId> provoke_turn();

    sim::Clients& clients_;
    const sim::Host& host_;
    std::uint32_t number_;
    std::string address_ = "simulated";
    bool is_closed_ = false;
    std::map<std::uint64_t, std::shared_ptr<io::AnswerSink>> sinks_;  // by call
    std::vector<CallId> ended_;                                       // since the barrier was sent
    std::vector<CallId> ending_;                                      // before that
    std::optional<CallId> barrier_;  // its answer shows that the core has seen all of `ending_`
};

}  // namespace starling::cli
