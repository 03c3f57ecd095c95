// The base of the loads that offer durable tasks and also run them. It keeps a worker on each host,
// and turns responses and timers into callbacks. A load without skills has no workers.
//
// In a mesh of four nodes or more, the first one is a voter without a worker. Not thread safe.
#pragma once

#include "auction/task/epoch.hpp"
#include "node/calls/steps.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace starling::sim {

class WorkerLoad : public PacedLoad {
public:
    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last, Duration now) final;
    void on_crash(std::uint32_t host) final;

protected:
    static constexpr Duration workers_return = std::chrono::milliseconds{200};

    WorkerLoad(const LoadSetup& setup, Findings& findings, const Pace& pace, const Rng& rng,
               std::vector<std::string> skills);

    virtual void add_task(std::uint64_t number) = 0;
    virtual void on_news(std::uint32_t host, const node::AssignmentNews& news) = 0;
    virtual void drop_runs(std::uint32_t host) = 0;

    // Calls `then` once: with the answer, or with an error if the host is down or crashes.
    template <class Ask, class Then>
    void ask(std::uint32_t host, const Ask& request, Then then) {
        send(host, node::request_bytes(request), [this, then](ByteView body) {
            then(node::answer_from<typename Ask::Answer>(decoder_, body));
        });
    }

    // Calls `then` for each item of a stream, until the host crashes. Nothing: the host is down.
    template <class Ask>
    std::optional<CallKey> follow(std::uint32_t host, const Ask& request,
                                  std::function<void(ByteView item, bool last)> then) {
        const auto call = clients_->call(host, node::request_bytes(request));
        if (!call) return std::nullopt;
        return streams_.emplace(CallKey{host, *call}, std::move(then)).first->first;
    }

    void unfollow(const CallKey& stream);

    void after(Duration delay, std::function<void()> deed);
    void check(const char* invariant, bool holds, std::uint32_t host, const std::string& what);
    [[nodiscard]] std::uint32_t any_host();
    [[nodiscard]] std::string worker_name(std::uint32_t host) const;
    [[nodiscard]] static auction::Epoch epoch_in(const Award& award);

    // Of a number, or of a list that begins with one. Anything else gives SIZE_MAX.
    [[nodiscard]] static std::size_t number_in(const Value& value);

    Rng rng_;
    Duration now_{};

private:
    void work(Duration now, Clients& clients) final;

    [[nodiscard]] std::optional<Duration> next_timer() const final { return first_of(timers_); }

    void send(std::uint32_t host, Bytes request, std::function<void(ByteView)> then);
    void serve();

    std::vector<std::string> skills_;
    std::map<std::uint32_t, CallId> serving_;
    std::map<CallKey, std::function<void(ByteView)>> calls_;
    std::map<CallKey, std::function<void(ByteView, bool)>> streams_;
    std::multimap<Duration, std::function<void()>> timers_;
};

}  // namespace starling::sim
