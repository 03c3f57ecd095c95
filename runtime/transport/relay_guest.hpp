// The side of a node that only dials out: it keeps connections parked at its relays, and joins each
// one that is called to the node's own port.
//
//   connecting ──> challenged ──> parked ──call──> splice, and a new connection takes its place
//
// Invariants:
//   I1  A relay works while it has echoed a ping within relay_silence_max.
//   I2  One relay is used through one address only, so it cannot pass on another's challenge.
//
// It runs in a thread of its own. reach() is thread safe.
#pragma once

#include "base/crypto.hpp"
#include "base/moment.hpp"
#include "runtime/os/address.hpp"
#include "runtime/transport/relay_greeting.hpp"
#include "runtime/transport/resolver.hpp"
#include "runtime/transport/splice.hpp"

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace starling::io {

class RelayGuest {
public:
    struct Reach {
        std::vector<std::string> addresses;  // via:HOST:PORT of the relays that work (I1)
        std::uint64_t moves = 0;             // how often the machine's address has changed
        std::size_t silent = 0;
    };

    // `inlet` is where the node's transport listens.
    RelayGuest(const std::vector<Address>& relays, const Endpoint& inlet, const SigningKey& key,
               const MeshId& mesh, std::shared_ptr<NameBook> names);
    RelayGuest(const RelayGuest&) = delete;
    RelayGuest& operator=(const RelayGuest&) = delete;
    ~RelayGuest();

    [[nodiscard]] Reach reach() const;

private:
    enum class Stage : std::uint8_t { connecting, challenged, parked };

    struct Line {
        Descriptor socket;
        BootTime deadline{};
        Stage stage = Stage::connecting;
        Bytes challenge{};
    };

    struct Booking {
        Address address;
        BootTime works_until{};
        bool works = true;  // it is assumed to at the start
        bool is_naming = false;
        std::vector<Endpoint> endpoints{};  // the one in use is last
        std::optional<std::string> source{};
        NodeId relay{};
        RelaySession session{};
        BootTime dial_at{};
        std::vector<Line> lines{};
        std::vector<Splice> splices{};
    };

    void run();
    void wait(BootTime now);
    void check(Booking& booking, BootTime now);
    void dial_lines(Booking& booking, BootTime now);
    [[nodiscard]] bool advance(Line& line, Booking& booking, BootTime now);
    [[nodiscard]] bool respond(Line& line, Booking& booking);
    static void begin_session(Booking& booking);

    Endpoint inlet_;
    SigningKey key_;
    MeshId mesh_;
    Resolver resolver_;
    PollRound round_;
    BootTime check_at_{};
    mutable std::mutex mutex_;  // guards moves_ and Booking::works
    std::uint64_t moves_ = 0;
    std::vector<Booking> bookings_;
    Wake stop_;
    std::atomic<bool> is_stopping_{false};
    std::thread thread_;
};

}  // namespace starling::io
