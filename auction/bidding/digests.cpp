#include "auction/bidding/digests.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace starling::auction {
namespace {

// A message of digests ends at this size or at list_entries, whichever comes first.
constexpr std::size_t digest_message_bytes = 96 * 1024;

// How long a skill is busy before a flood shows that. A flood costs more in a larger mesh.
constexpr Duration brief_per_member = std::chrono::milliseconds{20};
constexpr Duration brief_max = std::chrono::seconds{1};

constexpr std::uint32_t misses_until_silent = 3;

std::size_t size_of(const NodeDigest& digest) {
    std::size_t size = 64;
    for (const SkillCount& count : digest.skills) size += count.skill.size() + 28;
    return size;
}

}  // namespace

Digests::Digests(const Members& members, const Timing& timing)
    : members_(members), timing_(timing) {
    known_[members_.self()].boot = members_.boot();
}

void Digests::set_own(const std::string& skill, std::uint32_t free, std::uint32_t total,
                      BootTime now, const WorkerMarks& marks) {
    Known& own = known_[members_.self()];
    if (!has_room(skill)) return;  // I4
    ++own.sequence;
    withheld_.erase(skill);
    if ((free > 0 || total == 0) && shown_busy_at_.erase(skill) > 0) {
        // A coordinator whose award was lost still counts that worker as taken.
        repeat_at_ = earlier(repeat_at_, now + timing_.idle_look);
    }
    if (total == 0) {
        own.skills.erase(skill);
        told_none_.erase(skill);
        return flood_within(timing_.digest_pause, now);
    }
    Count& count = own.skills[skill];
    if (count.marks != marks) {
        must_flood_ = true;
        flood_within(edge_pause(), now);
    }
    const auto shown = shown_free_.find(skill);
    const bool was_free = shown != shown_free_.end() && shown->second;
    const bool is_brief = free == 0 && was_free && count.flooded > 0;
    count = {{skill, free, total, marks}, is_brief ? 1 : free};
    if (is_brief) {
        const auto members = static_cast<Duration::rep>(members_.count());
        shown_busy_at_.try_emplace(skill, now + std::min(brief_max, brief_per_member * members));
    } else if (was_free != (free > 0) || shown == shown_free_.end()) {
        flood_within(free > 0 ? edge_pause() : timing_.digest_pause, now);
    }
    if (free > 0 && told_none_.contains(skill)) {
        notify_at_ = std::max(now, notified_at_ + edge_pause());
    }
}

bool Digests::has_room(const std::string& skill) const {
    const Known& own = known_.at(members_.self());
    return own.skills.contains(skill) || own.skills.size() < limits::skills_per_node;
}

bool Digests::all_linked() const {
    return links_.size() + 1 >= members_.count();
}

// Floods of all nodes together stay as many as one node could cause alone.
Duration Digests::edge_pause() const {
    const auto members = static_cast<Duration::rep>(members_.count());
    return std::min(timing_.digest_pause, timing_.digest_share * members);
}

bool Digests::differs_from_shown() const {
    const auto& skills = known_.at(members_.self()).skills;
    if (must_flood_ || skills.size() != shown_free_.size()) return true;
    return std::any_of(skills.begin(), skills.end(), [&](const auto& entry) {
        const auto shown = shown_free_.find(entry.first);
        return shown == shown_free_.end() || shown->second != (entry.second.flooded > 0);
    });
}

FreeWorkers Digests::tell_own(const NodeId& to, const std::string& skill) {
    const Known& own = known_[members_.self()];
    const auto found = own.skills.find(skill);
    const std::uint32_t free = found == own.skills.end() ? 0 : found->second.free;
    if (free == 0) note_told_none(to, skill);
    return {own.sequence, free};
}

FreeWorkers Digests::tell_none(const NodeId& to, const std::string& skill) {
    if (to == members_.self()) withheld_.insert(skill);
    note_told_none(to, skill);
    return {known_[members_.self()].sequence, 0};
}

// I3
void Digests::note_told_none(const NodeId& to, const std::string& skill) {
    if (!known_.at(members_.self()).skills.contains(skill)) return;
    if (to != members_.self()) told_none_[skill].insert(to);
}

std::uint32_t Digests::free_at(const NodeId& node, const SkillCount& count) const {
    return !withheld_.empty() && node == members_.self() && withheld_.contains(count.skill)
               ? 0
               : count.free;
}

bool Digests::on_news(const DigestNews& message, BootTime now) {
    if (message.is_notice) return message.digests.size() == 1 && on_notice(message.digests.front());
    const Duration pause = all_linked() ? timing_.relay_pause : timing_.digest_pause;
    bool news = false;
    for (const NodeDigest& digest : message.digests) {
        const bool is_urgent = changes_choices(digest);
        if (digest.node == members_.self() || !learn(digest)) continue;
        fresh_.insert(digest.node);
        flood_within(is_urgent ? pause : timing_.idle_look, now);
        news = true;
    }
    return news;
}

// Whether a node that has only heard floods would now call others for bids.
bool Digests::changes_choices(const NodeDigest& digest) const {
    const auto known = known_.find(digest.node);
    const auto is_like = [](const SkillCount& next, const auto& entry) {
        const Count& last = entry.second;
        return next.skill == last.skill && next.total == last.total && next.marks == last.marks &&
               (next.free > 0) == (last.flooded > 0);
    };
    return known == known_.end() || known->second.boot != digest.boot ||
           !std::ranges::equal(digest.skills, known->second.skills, is_like);
}

bool Digests::on_notice(const NodeDigest& digest) {
    const auto known = known_.find(digest.node);
    if (known == known_.end() || known->second.boot != digest.boot) return false;
    bool has_more = false;
    for (const SkillCount& count : digest.skills) {
        has_more = on_told(digest.node, count.skill, {digest.sequence, count.free}) || has_more;
    }
    return has_more;
}

bool Digests::learn(const NodeDigest& digest) {
    const auto found = known_.find(digest.node);
    if (found == known_.end() && known_.size() >= limits::members) return false;  // I4
    Known& known = known_[digest.node];
    if (std::tie(known.boot, known.sequence) >= std::tie(digest.boot, digest.sequence)) {
        return false;  // I1
    }
    known.boot = digest.boot;
    known.sequence = digest.sequence;
    known.skills.clear();
    for (const SkillCount& count : digest.skills)
        known.skills[count.skill] = {count, count.free, digest.sequence};
    return true;
}

bool Digests::on_told(const NodeId& node, const std::string& skill, const FreeWorkers& free) {
    const auto found = known_.find(node);
    if (found == known_.end() || node == members_.self()) return false;
    const auto count = found->second.skills.find(skill);
    if (count == found->second.skills.end() || free.sequence < count->second.told) return false;
    const bool more = free.count > count->second.free;
    count->second.free = free.count;
    count->second.told = free.sequence;
    return more;
}

void Digests::reserve(const NodeId& node, const std::string& skill) {
    if (node == members_.self()) return;
    const auto found = known_.find(node);
    if (found == known_.end()) return;
    const auto count = found->second.skills.find(skill);
    if (count != found->second.skills.end() && count->second.free > 0) --count->second.free;
}

void Digests::link_up(const NodeId& node, Effects& out) {
    links_.insert(node);
    std::set<NodeId> all;
    for (const auto& [about, known] : known_) {
        if (about != node && known.sequence > 0 && members_.is_alive(about)) all.insert(about);
    }
    send_digests(std::span(&node, 1), all, out);
}

void Digests::flood_within(Duration pause, BootTime now) {
    flood_at_ = earlier(flood_at_, std::max(now, flooded_at_ + pause));
}

void Digests::show_busy(BootTime now) {
    std::erase_if(shown_busy_at_, [&](const auto& each) {
        if (now < each.second) return false;
        Known& own = known_.at(members_.self());
        own.skills.at(each.first).flooded = 0;
        ++own.sequence;
        must_flood_ = true;
        flood_within(timing_.digest_pause, now);
        return true;
    });
}

// I3
void Digests::send_notices(BootTime now, Effects& out) {
    notify_at_.reset();
    const Known& own = known_.at(members_.self());
    std::erase_if(told_none_, [&](const auto& each) {
        const SkillCount& count = own.skills.at(each.first);
        if (count.free == 0) return false;
        const std::vector<NodeId> nodes(each.second.begin(), each.second.end());
        out.send_all(nodes, DigestNews{{{members_.self(), own.boot, own.sequence, {count}}}, true});
        notified_at_ = now;
        repeat_at_ = earlier(repeat_at_, now + timing_.idle_look);
        return true;
    });
}

std::optional<BootTime> Digests::next_deadline() const {
    auto next = earlier(flood_at_, earlier(notify_at_, repeat_at_));
    for (const auto& [skill, time] : shown_busy_at_) next = earlier(next, time);
    for (const auto& [node, misses] : misses_) next = earlier(next, misses.busy_until);
    return next;
}

void Digests::on_tick(BootTime now, Effects& out) {
    show_busy(now);
    for (auto& [node, misses] : misses_) {
        if (misses.busy_until && now >= *misses.busy_until) misses.busy_until.reset();
    }
    if (notify_at_ && now >= *notify_at_) send_notices(now, out);
    if (repeat_at_ && now >= *repeat_at_) {
        must_flood_ = true;
        flood_at_ = now;
    }
    if (!flood_at_ || now < *flood_at_) return;
    flood_at_.reset();
    if (differs_from_shown()) flood_own();
    if (fresh_.empty()) return;
    flooded_at_ = now;
    const std::vector<NodeId> links(links_.begin(), links_.end());
    send_digests(links, fresh_, out);
    fresh_.clear();
}

void Digests::flood_own() {
    fresh_.insert(members_.self());
    must_flood_ = false;
    repeat_at_.reset();
    shown_free_.clear();
    for (const auto& [skill, count] : known_.at(members_.self()).skills) {
        shown_free_[skill] = count.flooded > 0;
    }
}

void Digests::send_digests(std::span<const NodeId> to, const std::set<NodeId>& about,
                           Effects& out) const {
    DigestNews message;
    std::size_t size = 0;
    const auto flush = [&] {
        if (!message.digests.empty()) out.send_all(to, message);
        message.digests.clear();
        size = 0;
    };
    for (const NodeId& node : about) {
        const auto found = known_.find(node);
        if (found == known_.end()) continue;
        message.digests.push_back(digest_of(node, found->second));
        size += size_of(message.digests.back());
        if (size > digest_message_bytes || message.digests.size() == limits::list_entries) flush();
    }
    flush();
}

NodeDigest Digests::digest_of(const NodeId& node, const Known& known) const {
    NodeDigest digest{.node = node, .boot = known.boot, .sequence = known.sequence, .skills = {}};
    for (const auto& [skill, count] : known.skills)
        digest.skills.push_back({skill, count.flooded, count.total, count.marks});
    return digest;
}

const SkillCount* Digests::count_of(const NodeId& node, const std::string& skill) const {
    const auto found = known_.find(node);
    if (found == known_.end() || !members_.is_alive(node)) return nullptr;
    const auto count = found->second.skills.find(skill);
    return count == found->second.skills.end() ? nullptr : &count->second;
}

void Digests::on_missed(const NodeId& node, BootTime now) {
    if (node == members_.self() || !known_.contains(node)) return;
    Misses& misses = misses_[node];
    misses.count = std::min(misses.count + 1, misses_until_silent);
    if (is_silent(node)) misses.busy_until = now + timing_.idle_look;
}

bool Digests::on_answered(const NodeId& node) {
    const auto misses = misses_.extract(node);
    return misses && misses.mapped().busy_until;
}

bool Digests::is_silent(const NodeId& node) const {
    const auto misses = misses_.find(node);
    return misses != misses_.end() && misses->second.count == misses_until_silent;
}

bool Digests::is_passed_over(const NodeId& node, const std::string& skill) const {
    const auto misses = misses_.find(node);
    if (misses == misses_.end() || !misses->second.busy_until) return false;
    return std::ranges::any_of(known_, [&](const auto& other) {
        return is_able(other.first, skill) && !is_silent(other.first);
    });
}

std::vector<NodeId> Digests::candidates(const std::string& skill, std::size_t count, Busy busy,
                                        Rng& rng) const {
    // A single free candidate has no rival, so it must be known to make the lowest possible bid.
    // Only this node's own counts are that exact: it is the one if all its workers are free.
    if (count == 1 && busy == Busy::left_out) {
        const NodeId& self = members_.self();
        const auto is_free = [&](const auto& each) {
            return free_at(self, each.second) == each.second.total;
        };
        const bool is_idle = std::ranges::all_of(known_.at(self).skills, is_free);
        return is_idle && is_able(self, skill) ? std::vector{self} : std::vector<NodeId>();
    }
    std::vector<std::pair<std::uint32_t, NodeId>> able;
    for (const auto& [node, known] : known_) {
        const SkillCount* found = count_of(node, skill);
        if (found == nullptr || members_.is_behind(node)) continue;
        const std::uint32_t free = is_passed_over(node, skill) ? 0 : free_at(node, *found);
        if (free > 0 || busy == Busy::included) able.emplace_back(free, node);
    }
    // Shuffled first, so that equally free nodes are asked equally often.
    rng.shuffle(std::span(able));
    const auto best = static_cast<std::ptrdiff_t>(std::min((count + 1) / 2, able.size()));
    std::partial_sort(able.begin(), able.begin() + best, able.end(),
                      [](const auto& a, const auto& b) { return a.first > b.first; });
    rng.shuffle(std::span(able).subspan(static_cast<std::size_t>(best)));
    std::vector<NodeId> chosen;
    for (const auto& [free, node] : able) {
        if (chosen.size() < count) chosen.push_back(node);
    }
    return chosen;
}

std::uint64_t Digests::free_workers(const std::string& skill) const {
    std::uint64_t sum = 0;
    for (const auto& [node, known] : known_) {
        const SkillCount* found = count_of(node, skill);
        if (found == nullptr || members_.is_behind(node) || is_passed_over(node, skill)) continue;
        sum += free_at(node, *found);
    }
    return sum;
}

bool Digests::is_able(const NodeId& node, const std::string& skill) const {
    return count_of(node, skill) != nullptr && !members_.is_behind(node);
}

std::vector<NodeId> Digests::able_nodes(const std::string& skill) const {
    std::vector<NodeId> nodes;
    for (const auto& [node, known] : known_) {
        if (is_able(node, skill)) nodes.push_back(node);
    }
    return nodes;
}

std::size_t Digests::able_count(const std::string& skill) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        known_, [&](const auto& entry) { return is_able(entry.first, skill); }));
}

WorkerMarks Digests::marks(const std::string& skill) const {
    WorkerMarks all;
    for (const auto& [node, known] : known_) {
        const auto count = known.skills.find(skill);
        if (count == known.skills.end() || !members_.is_alive(node) || members_.is_behind(node))
            continue;
        const WorkerMarks& marks = count->second.marks;
        all.version ^= draw(node.prefix(), known.boot.value, marks.version);
        all.has_bids = all.has_bids || marks.has_bids;
        all.has_open_breaker = all.has_open_breaker || marks.has_open_breaker;
    }
    return all;
}

std::vector<std::string> Digests::skills() const {
    std::set<std::string> all;
    for (const auto& [node, known] : known_) {
        if (!members_.is_alive(node)) continue;
        for (const auto& [skill, count] : known.skills) all.insert(skill);
    }
    return {all.begin(), all.end()};
}

bool Digests::anybody(const std::string& skill) const {
    return std::any_of(known_.begin(), known_.end(),
                       [&](const auto& entry) { return count_of(entry.first, skill) != nullptr; });
}

}  // namespace starling::auction
