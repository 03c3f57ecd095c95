#include "auction/bidding/open_rounds.hpp"

#include "base/limits.hpp"

#include <set>
#include <utility>

namespace starling::auction {
namespace {

// The largest joint round fits, and the payloads of all requests take about 256 MiB at most.
constexpr std::size_t open_requests_max = joint_tasks_max * nodes_asked_max;
constexpr std::size_t payload_bytes_per_request = 4096;

}  // namespace

OpenRounds::OpenRounds(const Shared& shared, std::uint64_t seed)
    : shared_(shared), rng_(seed, 6), last_request_(draw(seed, 7, 0) >> 16U) {}

bool OpenRounds::has_room() const {
    return rounds_.size() < limits::quote_rounds && weight_ < open_requests_max;
}

// Nodes with a free slot come first.
std::vector<NodeId> OpenRounds::nodes_for(const std::string& skill, std::size_t most) {
    std::vector<NodeId> any = shared_.digests.candidates(skill, most, Busy::included, rng_);
    if (any.size() < most) return any;
    std::vector<NodeId> nodes = shared_.digests.candidates(skill, most, Busy::left_out, rng_);
    const std::set<NodeId> free(nodes.begin(), nodes.end());
    for (const NodeId& node : any) {
        if (nodes.size() < most && !free.contains(node)) nodes.push_back(node);
    }
    return nodes;
}

std::optional<OpenRounds::Request> OpenRounds::ask(QuoteWanted wanted, bool needs_bids,
                                                   BootTime now, Effects& out) {
    TaskSpec& spec = wanted.spec;
    const WorkerMarks marks = shared_.digests.marks(spec.skill);
    const bool compares = marks.has_bids || spec.prefer || wanted.task.is_zero();
    const std::size_t most = compares ? nodes_asked_max : limits::bids_per_auction;
    const std::vector<NodeId> nodes = nodes_for(spec.skill, most);
    if (nodes.empty()) return std::nullopt;
    if (needs_bids || marks.has_bids) {
        wanted.within = bid_time(spec);
    } else {
        spec.payload = Bytes();
    }
    spec.position = Bytes();
    wanted.request = ++last_request_;
    out.send_all(nodes, wanted);
    out.trace(Event::task_quoted, wanted.task.prefix(), wanted.epoch.round, nodes.size());
    ends_.set(wanted.request, now + wanted.within + shared_.timing.agree_within / 2);
    const std::size_t able = nodes.size() < most ? 0 : shared_.digests.able_count(spec.skill);
    const std::size_t unasked = able > nodes.size() ? able - nodes.size() : 0;
    OpenRound open{QuoteRound(nodes, unasked, spec.prefer.value_or(cheapest), rng_.next()),
                   wanted.task};
    open.version = marks.version;
    open.asks_everybody = unasked == 0;
    open.weight = nodes.size() * (1 + spec.payload.size() / payload_bytes_per_request);
    weight_ += open.weight;
    rounds_.emplace(wanted.request, std::move(open));
    return wanted.request;
}

OpenRound* OpenRounds::find(Request request) {
    const auto found = rounds_.find(request);
    return found == rounds_.end() ? nullptr : &found->second;
}

void OpenRounds::end(Request request) {
    rounds_.at(request).has_ended = true;
    ends_.clear(request);
}

OpenRound OpenRounds::take(Request request) {
    OpenRound open = std::move(rounds_.extract(request).mapped());
    ends_.clear(request);
    weight_ -= open.weight;
    return open;
}

void OpenRounds::on_freed(const WorkerKey& worker, std::uint32_t slots) {
    for (auto& [request, open] : rounds_) open.freed[worker] = slots;
}

void OpenRounds::on_awarded(const WorkerKey& worker) {
    for (auto& [request, open] : rounds_) {
        open.round.on_awarded(worker);
        const auto freed = open.freed.find(worker);
        if (freed != open.freed.end() && freed->second > 0) --freed->second;
    }
}

void OpenRounds::on_gone(const NodeId& node) {
    for (auto& [request, open] : rounds_) open.round.on_gone(node);
}

std::optional<OpenRounds::Request> OpenRounds::next_overdue(BootTime now) {
    const auto request = ends_.take_due(now);
    if (!request) return std::nullopt;
    for (const NodeId& node : rounds_.at(*request).round.silent()) {
        shared_.digests.on_missed(node, now);
    }
    return request;
}

void OpenRounds::check(Invariants& invariants) const {
    std::size_t weight = 0;
    for (const auto& [request, open] : rounds_) {
        weight += open.weight;
        invariants.require(ends_.has(request) != open.has_ended,
                           "OpenRounds: a round has a deadline until it has ended");
        invariants.require(!open.has_ended || open.use == RoundUse::joint,
                           "OpenRounds: only a part of a joint round stays after its end");
    }
    invariants.require(weight == weight_ && rounds_.size() <= limits::quote_rounds,
                       "OpenRounds: the rounds and their requests are counted and bounded (I2)");
}

}  // namespace starling::auction
