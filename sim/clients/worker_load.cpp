#include "sim/clients/worker_load.hpp"

#include "node/kit/public_values.hpp"

#include <utility>

namespace starling::sim {
namespace {

constexpr std::uint32_t durable_worker_slots = 8;

}  // namespace

WorkerLoad::WorkerLoad(const LoadSetup& setup, Findings& findings, const Pace& pace, const Rng& rng,
                       std::vector<std::string> skills)
    : PacedLoad(setup, findings, pace), rng_(rng), skills_(std::move(skills)) {
    if (setup.rate != 0 && !skills_.empty()) after(setup.from, [this] { serve(); });
}

void WorkerLoad::work(Duration now, Clients& /*clients*/) {
    now_ = now;
    while (!timers_.empty() && timers_.begin()->first <= now) {
        timers_.extract(timers_.begin()).mapped()();
    }
    while (is_due(now)) add_task(pace_.take());
}

void WorkerLoad::send(std::uint32_t host, Bytes request, std::function<void(ByteView)> then) {
    if (const auto call = clients_->call(host, std::move(request))) {
        calls_.emplace(CallKey{host, *call}, std::move(then));
    } else {
        after({}, [then = std::move(then)] { then({}); });
    }
}

void WorkerLoad::unfollow(const CallKey& stream) {
    if (streams_.erase(stream) > 0) clients_->end_call(stream.first, stream.second);
}

void WorkerLoad::after(Duration delay, std::function<void()> deed) {
    timers_.emplace(now_ + delay, std::move(deed));
}

void WorkerLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                           Duration now) {
    now_ = now;
    if (const auto waiting = calls_.extract({host, call})) return waiting.mapped()(body);
    if (const auto stream = streams_.find({host, call}); stream != streams_.end())
        return stream->second(body, last);
    const auto serving = serving_.find(host);
    if (serving == serving_.end() || serving->second != call) return;
    if (last) serving_.erase(serving);
    const auto news = node::answer_from<node::AssignmentNews>(decoder_, body);
    if (news) on_news(host, *news);
}

void WorkerLoad::on_crash(std::uint32_t host) {
    serving_.erase(host);
    drop_runs(host);
    for (auto& [call, waiting] : calls_) {
        if (call.first == host) after({}, [then = std::move(waiting)] { then({}); });
    }
    drop_calls(calls_, host);
    drop_calls(streams_, host);
}

void WorkerLoad::check(const char* invariant, bool holds, std::uint32_t host,
                       const std::string& what) {
    findings_.looked(invariant);
    if (!holds) findings_.violated(invariant, {now_, host, what});
}

std::uint32_t WorkerLoad::any_host() {
    return static_cast<std::uint32_t>(rng_.below(clients_->hosts()));
}

std::size_t WorkerLoad::number_in(const Value& value) {
    const auto* number =
        (value.as<Value::List>() == nullptr ? value : value[std::size_t{0}]).as<std::int64_t>();
    return number == nullptr ? SIZE_MAX : static_cast<std::size_t>(*number);
}

void WorkerLoad::serve() {
    after(workers_return, [this] { serve(); });
    for (std::uint32_t host = clients_->hosts() > 3 ? 1 : 0; host < clients_->hosts(); ++host) {
        if (clients_->state_of(host) != ProcessState::running || serving_.contains(host)) continue;
        const node::TaskServeAsk request{{skills_, durable_worker_slots, worker_name(host)}};
        const auto call = clients_->call(host, node::request_bytes(request));
        if (call) serving_[host] = *call;
    }
}

std::string WorkerLoad::worker_name(std::uint32_t host) const {
    return skills_.front() + "-" + std::to_string(host + 1);
}

auction::Epoch WorkerLoad::epoch_in(const Award& award) {
    const auto token = detail::epoch_of(award.epoch);
    STARLING_ASSERT(token);
    return {token->round, token->granter, token->boot, token->term};
}

}  // namespace starling::sim
