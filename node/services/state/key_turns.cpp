#include "node/services/state/key_turns.hpp"

#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "node/kit/far_members.hpp"
#include "node/services/state/state_operations.hpp"
#include "quorum/quorum.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace starling::node {
namespace {

// A turn begins no further write after this time, and waits at most as long for one retry.
constexpr Duration turn_length = std::chrono::milliseconds{250};
constexpr Duration retry_wait_min = std::chrono::milliseconds{20};
constexpr Duration home_probed_every = std::chrono::milliseconds{500};
// WriteOptions::within may be shorter, but a write must get past silent homes.
constexpr Duration turn_wait_min = std::chrono::seconds{4};

// A step that can never hold and names no version only looks up its id.
std::vector<std::string> keys_tested_by(const WriteAsk& ask) {
    std::set<std::string> keys;
    for (const WriteStep& step : ask.steps) {
        const bool tests =
            step.if_version || (step.condition && step.condition != impossible_condition);
        if (tests && crdt::is_key(step.key)) keys.insert(step.key);  // the store refuses others
    }
    return {keys.begin(), keys.end()};
}

Failed turn_not_given(const std::string& key) {
    return {{ErrorCode::overloaded, "overloaded",
             "the conditional write of '" + key +
                 "' did not get its turn in time: other nodes are writing the key, or this node "
                 "has not received their last write",
             "retry, or pass local to decide on this node alone", Changed::no}};
}

}  // namespace

KeyTurns::KeyTurns(const Cores& cores)
    : gossip_(cores.gossip),
      registers_(cores.quorum.registers()),
      calls_(cores.calls),
      positions_(cores.store),
      routes_(cores.gossip),
      home_(cores, positions_, routes_),
      last_ticket_{cores.setup.boot} {}

// Rendezvous hashing among the live voters, or else among all live members.
NodeId KeyTurns::home_of(const std::string& key) const {
    const auto best_of = [&](std::span<const NodeId> nodes) {
        std::optional<std::pair<std::uint64_t, NodeId>> best;
        for (const NodeId& node : nodes) {
            const bool is_live = node == gossip_.id() || gossip_.is_alive(node);
            if (!is_live || silent_.contains(node)) continue;
            const std::pair weighted(short_hash(view_of(key), node.prefix()), node);
            if (!best || weighted > *best) best = weighted;
        }
        return best;
    };
    if (const auto voter = best_of(registers_.voter_nodes())) return voter->second;
    std::vector<NodeId> members = live_peers(gossip_);
    members.push_back(gossip_.id());
    const auto member = best_of(members);
    return member ? member->second : gossip_.id();
}

bool KeyTurns::holds(CallId call, const WriteAsk& ask, const Turn& turn) {
    if (STARLING_MUTANT(538, ask.options.local, true)) return false;
    std::vector<std::string> keys = keys_tested_by(ask);
    const auto is_free_here = [&](const std::string& key) {
        return !lines_.contains(key) && !home_.is_wanted(key) && home_of(key) == gossip_.id();
    };
    if (callers_.contains(call) || std::ranges::all_of(keys, is_free_here)) return false;
    join(call, writes_[call] = {ask, std::move(keys), turn.now.boot_time});
    return true;
}

void KeyTurns::join(CallId call, const Write& write) {
    Line& line = lines_[write.keys[write.held]];
    const WriteOptions& options = write.ask.options;
    due_ = BootTime{};
    if (!line.retry || options.agent != line.retry->agent || options.waited <= line.retry->waited)
        return line.waiting.push_back(call);
    line.retry.reset();
    line.has_retry = true;
    line.waiting.push_front(call);
}

void KeyTurns::leave(CallId call, Write& write) {
    for (std::size_t place = 0; place < write.keys.size() && place <= write.held; ++place) {
        Line& line = lines_.at(write.keys[place]);
        if (line.running == call) line.running.reset();
        std::erase(line.waiting, call);
    }
    write.keys.clear();
    due_ = BootTime{};
}

void KeyTurns::on_written(CallId call) {
    if (const auto caller = callers_.find(call); caller != callers_.end())
        leave(caller->second, writes_.at(caller->second));
}

void KeyTurns::on_answer(CallId call, const Result<Written>& written, const Turn& turn) {
    Write write = std::move(writes_.extract(call).mapped());
    callers_.erase(*write.inner);
    const BootTime now = turn.now.boot_time;
    const WriteOptions& options = write.ask.options;
    const bool is_outdated = !written && written.error().name == "conflict";
    if (is_outdated && options.waited > Duration{} && write.keys.size() == 1) {
        // Without this, the client would read the new value and lose the next race too.
        Line& line = lines_.at(write.keys.front());
        const Duration waited = std::min<Duration>(options.waited, turn_length) + now - write.began;
        const BootTime until = now + std::clamp(2 * waited, retry_wait_min, turn_length);
        if (now < *line.ends) line.retry = {options.agent, options.waited, until};  // I3
    }
    leave(call, write);
    if (written) return turn.out.answer(call, Ok{*written});
    turn.out.answer(call, Failed{written.error()});
}

void KeyTurns::on_call_ended(CallId call) {
    auto write = writes_.extract(call);
    if (!write) return;
    leave(call, write.mapped());
    if (const auto inner = write.mapped().inner) {
        callers_.erase(*inner);
        calls_.end(*inner);
    }
}

void KeyTurns::on(const NodeId& hop, const TurnWanted& frame, const Turn& turn) {
    if (const auto from = routes_.receive(hop, frame, turn)) home_.on_wanted(*from, frame, turn);
}

void KeyTurns::on(const NodeId& hop, const TurnTold& frame, const Turn& turn) {
    const auto sender = routes_.receive(hop, frame, turn);
    if (!sender) return;
    const NodeId& from = *sender;
    if (frame.step == TurnStep::returned) return home_.on_returned(from, frame, turn);
    silent_.erase(from);
    const auto found = lines_.find(frame.key);
    if (found == lines_.end() || found->second.home != from ||
        found->second.ticket != frame.ticket) {
        return routes_.send(
            from, positions_.told(frame.key, frame.ticket, TurnStep::returned, turn), turn);
    }
    Line& line = found->second;
    line.heard = turn.now.boot_time;
    if (frame.step != TurnStep::given || line.given) return;
    line.given = frame;
    line.given_at = turn.now.boot_time;
}

void KeyTurns::on_tick(const Turn& turn) {
    home_.on_tick(turn);
    const BootTime now = turn.now.boot_time;
    for (auto each = writes_.begin(); each != writes_.end();) {
        auto& [call, write] = *each;
        const Duration within =
            std::max({write.ask.options.within, registers_.time_allowed(write.ask.options.within),
                      Duration{turn_wait_min}});
        if (write.inner || now - write.began < within) {
            ++each;
            continue;
        }
        turn.out.answer(call, turn_not_given(write.keys[write.held]));  // I4
        leave(call, write);
        each = writes_.erase(each);
    }
    // A write that gets one turn joins the line of a later key, which this loop has yet to reach.
    std::optional<BootTime> due;
    for (auto each = lines_.begin(); each != lines_.end();) {
        auto& [key, line] = *each;
        advance(key, line, turn);
        if (line.ticket.number == 0) {
            each = lines_.erase(each);
            continue;
        }
        due = earlier(due, line.asked_at + turn_repeat);
        if (line.retry) due = earlier(due, line.retry->until);
        if (line.given && !line.ends) due = earlier(due, now + Position::asks_after);
        ++each;
    }
    due_ = due;
    probe_silent(turn);
}

// A probe asks for the turn of the empty key, under a ticket that no line has.
void KeyTurns::probe_silent(const Turn& turn) {
    std::erase_if(silent_, [&](const auto& each) {
        return each.first != gossip_.id() && !gossip_.is_alive(each.first);
    });
    for (auto& [home, probe_at] : silent_) {
        if (turn.now.boot_time >= probe_at) {
            probe_at = turn.now.boot_time + home_probed_every;
            routes_.search(home, TurnWanted{{}, {last_ticket_.boot, 0}}, turn);
        }
        due_ = earlier(due_, probe_at);
    }
}

std::optional<BootTime> KeyTurns::next_deadline() const {
    return earlier(due_, home_.next_deadline());
}

void KeyTurns::advance(const std::string& key, Line& line, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (line.retry && now >= line.retry->until) line.retry.reset();
    if (line.ticket.number != 0 && !line.ends) await_turn(key, line, turn);
    if (line.ticket.number != 0 && !line.running && !line.retry) {
        const bool may_serve =
            line.ends && (line.has_retry || (line.share > 0 && now < *line.ends));
        if (may_serve && !line.waiting.empty()) {
            start_next(line);
        } else if (line.ends || line.waiting.empty()) {
            return_turn(key, line, turn);
        }
    }
    if (line.ticket.number == 0 && !line.waiting.empty()) ask_for_turn(key, line, turn);
    if (line.ticket.number == 0 || now < line.asked_at + turn_repeat) return;
    line.asked_at = now;
    // A home answers the first repetition at the latest.
    const bool is_unheard = now - line.heard >= 2 * turn_repeat && line.home != gossip_.id();
    if (is_unheard) return routes_.search(line.home, {key, line.ticket}, turn);
    routes_.send(line.home, TurnWanted{key, line.ticket}, turn);
}

void KeyTurns::await_turn(const std::string& key, Line& line, const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    // A creation depends on no other key, however far behind this node is.
    bool has_turn = line.given && ((line.given->is_absent && positions_.is_absent(key, turn)) ||
                                   positions_.has_reached(
                                       *line.given, routes_.hop_to(line.home, now), line.given_at,
                                       turn));  // I1
    const bool is_dead = line.home != gossip_.id() && !gossip_.is_alive(line.home);
    const Duration silence = now - line.heard;
    if (!has_turn && (is_dead || (silence > turn_repeat && silence > turn_silence(gossip_)))) {
        silent_[line.home] = now;
        has_turn = ++line.silent_homes >= silent_homes_max;  // I2
        if (!has_turn) ask_for_turn(key, line, turn);
    }
    if (!has_turn) return;
    line.ends = now + turn_length;
    line.share = line.waiting.size();
}

void KeyTurns::ask_for_turn(const std::string& key, Line& line, const Turn& turn) {
    ++last_ticket_.number;
    line.ticket = last_ticket_;
    line.home = home_of(key);
    line.asked_at = line.heard = turn.now.boot_time;
    line.given.reset();
    routes_.send(line.home, TurnWanted{key, line.ticket}, turn);
}

void KeyTurns::return_turn(const std::string& key, Line& line, const Turn& turn) {
    routes_.send(line.home, positions_.told(key, line.ticket, TurnStep::returned, turn), turn);
    line = {.waiting = std::move(line.waiting)};
}

void KeyTurns::start_next(Line& line) {
    const CallId call = line.waiting.front();
    line.waiting.pop_front();
    line.running = call;
    if (!std::exchange(line.has_retry, false)) --line.share;
    Write& write = writes_.at(call);
    if (++write.held < write.keys.size()) return join(call, write);
    WriteAsk ask = write.ask;
    write.ask.steps.clear();
    write.inner =
        calls_.ask(std::move(ask), [this, call](const Result<Written>& written, const Turn& later) {
            on_answer(call, written, later);
        });
    callers_.emplace(*write.inner, call);
}

}  // namespace starling::node
