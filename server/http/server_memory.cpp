// The part of HttpServer that keeps large requests and slow streams within the node's memory.
#include "base/memory_room.hpp"
#include "server/http/server.hpp"
#include <starling/local_nodes.hpp>

#include <algorithm>
#include <optional>
#include <utility>

namespace starling::cli {
namespace {

// A quick reader takes the largest event sooner.
constexpr std::chrono::seconds stream_is_slow_after{1};
constexpr std::chrono::seconds queue_stands_after{1};

}  // namespace

HttpMemory memory_of(Node& node) {
    return {[&node] { return detail::memory_limit(node); },
            [&node](std::uint64_t cost, std::chrono::nanoseconds stood) {
                return detail::claim_memory(node, cost, stood);
            }};
}

// ------------------------------------------------------------------------------------- requests

// I9. A body without a length, or with many items, costs more than was claimed at first. It gives
// up its claim while it waits for a larger one, so that two such bodies cannot block each other.
bool HttpServer::queues_body(std::uint64_t id, Client& client) {
    if (client.reader.cost() <= client.covered || client.refusal || memory_.limit() == 0)
        return false;
    if (std::exchange(client.claim, nullptr)) {
        memory_queue_.push_front(id);
    } else {
        memory_queue_.push_back(id);
    }
    client.state = State::queued;
    client.since = Clock::now();
    return true;
}

// If the queue is stalled, its first body may never fit, so smaller ones pass it. They do not
// count as progress, or that body would wait for ever.
void HttpServer::admit_queued() {
    constexpr std::uint64_t cost_ignored = 1024 * 1024;
    std::optional<std::uint64_t> least_waiting;
    for (auto next = memory_queue_.begin(); next != memory_queue_.end();) {
        const std::uint64_t id = *next;
        const auto found = clients_.find(id);
        if (found == clients_.end() || found->second.gone) {
            next = memory_queue_.erase(next);
            continue;
        }
        Client& client = found->second;
        const auto now = Clock::now();
        if (least_waiting && now - admitted_at_ < queue_stands_after) return;
        const std::uint64_t cost = client.reader.cost();
        // The measured memory includes what has been read.
        auto claim = cost >= least_waiting.value_or(UINT64_MAX)
                         ? std::shared_ptr<void>()
                         : memory_.claim(cost - client.reader.body_bytes(),
                                         now - std::max(client.since, admitted_at_));
        if (claim && !*claim) {
            least_waiting = std::min(cost, least_waiting.value_or(cost));
            ++next;
            continue;
        }
        next = memory_queue_.erase(next);
        if (claim) {
            client.claim = std::move(*claim);
            client.covered = cost + cost / 16 + cost_ignored;
            if (!least_waiting) admitted_at_ = now;
        } else {
            // The rest may show that the request is invalid, in which case a retry is pointless.
            client.refusal = std::make_unique<Error>(std::move(claim.error()));
            client.reader.discard_body();
        }
        if (client.remote) client.remote->accepted += now - client.since;
        client.state = State::reading;
        client.since = now;
        read_request(id, client);
    }
}

// -------------------------------------------------------------------------------------- streams

bool HttpServer::is_reader(const Client& client) {
    return client.stream_seat == Seat::reading;
}

// I2
void HttpServer::push(Client& client, std::string event, bool is_large) {
    if (client.state != State::streaming) return;
    if (client.is_chunked) event = http_chunk(event);
    const std::size_t backlog = client.output.size() - client.sent;
    if (backlog == 0) client.since = client.behind_since = Clock::now();  // quiet, not stalled
    client.large_bytes = std::min(client.large_bytes, backlog);
    if (is_large) {
        const std::uint64_t most = stream_backlog_max(is_reader(client) ? memory_.limit() : 0);
        if (backlog < http_room_below || queued_bytes() + event.size() <= most)
            client.large_bytes += event.size();
    }
    if (backlog == 0) return client.output.swap(event);  // a large event needs no copy
    if (backlog + event.size() <= http_queued_bytes + client.large_bytes) {
        client.output += event;
        return;
    }
    const std::string lagged = http_event("lagged", "{}");
    client.output += client.is_chunked ? http_chunk(lagged) : lagged;
    end_stream(client);
}

void HttpServer::end_stream(Client& client) const {
    if (client.is_chunked) {
        client.output += http_chunk({});
        client.keep_alive = is_free(Seat::asking, client.place);
    }
    client.state = State::last_words;
}

std::size_t HttpServer::queued_bytes() const {
    std::size_t bytes = 0;
    for (const auto& [id, client] : active_) bytes += client->output.size() - client->sent;
    return bytes;
}

// I10. The smallest backlog always stays, so a slow reader still gets a value of any size.
void HttpServer::shed_slow_readers(Clock::time_point now) {
    std::vector<Client*> slow;
    std::uint64_t bytes = 0;
    for (const auto& [id, client] : active_) {
        const bool is_slow = !client->output.empty() && !client->gone && is_reader(*client) &&
                             now - client->behind_since >= stream_is_slow_after;
        if (!is_slow) continue;
        slow.push_back(client);
        bytes += client->output.size();
    }
    if (slow.size() < 2) return;
    std::ranges::sort(slow, {}, [](const Client* client) { return client->output.size(); });
    for (; slow.size() > 1 && bytes > stream_backlog_max(memory_.limit()); slow.pop_back()) {
        bytes -= slow.back()->output.size();
        slow.back()->gone = true;
    }
}

}  // namespace starling::cli
