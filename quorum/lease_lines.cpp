#include "quorum/lease_lines.hpp"

#include "base/limits.hpp"

#include <algorithm>

namespace starling::quorum {
namespace {

constexpr Duration place_repeated_after = std::chrono::seconds{1};
constexpr Duration rest_after_try = std::chrono::milliseconds{50};

}  // namespace

bool LeaseLines::has_waiters(const std::string& name, BootTime now) const {
    const auto found = lines_.find(name);
    if (found == lines_.end()) return false;
    return !found->second.waiters.empty() ||
           std::ranges::any_of(found->second.reports, [&](const auto& each) {
               return each.second.queue.last != 0 && now - each.second.at < place_kept;
           });
}

bool LeaseLines::contains(const std::string& name, Ticket ticket) const {
    const auto found = lines_.find(name);
    return found != lines_.end() &&
           std::ranges::count(found->second.waiters, ticket, &Waiter::ticket) > 0;
}

void LeaseLines::join(const std::string& name, Ticket ticket, const SessionId& session,
                      Moment now) {
    Line& line = lines_[name];
    timers_.set(name, now.boot_time);
    const auto known = std::ranges::find(line.waiters, ticket, &Waiter::ticket);
    if (known != line.waiters.end()) {
        known->is_trying = false;
        line.rests_until = now.boot_time + rest_after_try;
        return;
    }
    if (line.waiters.empty()) line.began = now.boot_time;
    std::uint64_t last = line.waiters.empty() ? line.announced : line.waiters.back().place;
    for (const auto& [voter, report] : line.reports) last = std::max(last, report.queue.last);
    line.waiters.push_back({ticket, session, std::max(wall_ms(now.wall) * 1000, last + 1)});  // I2
}

void LeaseLines::leave(const std::string& name, Ticket ticket) {
    const auto found = lines_.find(name);
    if (found == lines_.end()) return;
    auto& waiters = found->second.waiters;
    const auto waiter = std::ranges::find(waiters, ticket, &Waiter::ticket);
    if (waiter == waiters.end()) return;
    waiters.erase(waiter);
    timers_.set(name, BootTime{});
}

void LeaseLines::on_queue(const NodeId& voter, const LeaseQueue& message, BootTime now) {
    if (lines_.size() >= limits::leases_observed && !lines_.contains(message.name)) return;
    lines_[message.name].reports[voter] = {message, now};
    timers_.set(message.name, now);
}

LeaseLines::Turns LeaseLines::on_tick(BootTime now, Effects& out) {
    Turns turns;
    while (const auto name = timers_.take_due(now)) {
        const auto next = look_at(*name, lines_.at(*name), turns, now, out);
        timers_.set(*name, next);
        if (!next) lines_.erase(*name);
    }
    return turns;
}

std::optional<BootTime> LeaseLines::look_at(const std::string& name, Line& line, Turns& turns,
                                            BootTime now, Effects& out) {
    std::erase_if(line.reports, [&](const auto& each) {
        return now - each.second.at >= place_kept ||
               registers_.electorate().seat_of(each.first) == nullptr;
    });
    const std::size_t needed = registers_.needed();
    const bool is_unheard = line.reports.size() < needed && now - line.began >= place_kept;
    if (is_unheard || registers_.reachable() < needed) {  // I3
        for (const Waiter& waiter : std::exchange(line.waiters, {})) {
            if (!waiter.is_trying) turns.dismissed.push_back(waiter.ticket);
        }
    }
    const std::uint64_t place = line.waiters.empty() ? 0 : line.waiters.front().place;
    if (place != line.announced || (place != 0 && now >= line.repeat_at)) {
        out.send_all(registers_.electorate().seated(), LeaseWanted{name, place});
        line.announced = place;
        line.repeat_at = now + place_repeated_after;
    }
    if (place == 0) return line.reports.empty() ? std::nullopt : std::optional(now + place_kept);
    Waiter* waiter = holder_in(line);
    auto turn = std::optional(now);
    if (waiter == nullptr) {
        waiter = &line.waiters.front();
        turn = turn_of_first(line);
    }
    if (!turn || waiter->is_trying) return line.repeat_at;
    turn = std::max(*turn, line.rests_until);
    if (*turn > now) return std::min(*turn, line.repeat_at);
    waiter->is_trying = true;
    turns.tries.push_back(waiter->ticket);
    return line.repeat_at;
}

// I1
std::optional<BootTime> LeaseLines::turn_of_first(const Line& line) const {
    std::vector<BootTime> free_at;
    for (const auto& [voter, report] : line.reports) {
        const LeaseQueue& queue = report.queue;
        if (queue.is_first && queue.place == line.announced)
            free_at.push_back(report.at + queue.left);
    }
    if (free_at.size() < registers_.needed()) return std::nullopt;
    std::ranges::sort(free_at);
    return free_at[registers_.needed() - 1];
}

// I1
LeaseLines::Waiter* LeaseLines::holder_in(Line& line) const {
    const auto session_of = [](const auto& each) { return each.second.queue.session; };
    for (const auto& each : line.reports) {
        const SessionId session = session_of(each);
        const auto votes = std::ranges::count(line.reports, session, session_of);
        if (session.is_zero() || static_cast<std::size_t>(votes) < registers_.needed()) continue;
        const auto waiter = std::ranges::find(line.waiters, session, &Waiter::session);
        return waiter == line.waiters.end() ? nullptr : &*waiter;
    }
    return nullptr;
}

}  // namespace starling::quorum
