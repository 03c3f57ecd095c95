#include "auction/task/members.hpp"

#include "auction/task/task.hpp"
#include "base/mutant.hpp"
#include "base/rng.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::int32_t is_far = std::numeric_limits<std::int32_t>::min();

}  // namespace

Members::Members(NodeId self, Boot boot, BootTime settled, std::shared_ptr<NodeInterner> numbers,
                 Seats seats)
    : self_(self),
      boot_(boot),
      settled_(settled),
      numbers_(numbers != nullptr ? std::move(numbers) : std::make_shared<NodeInterner>()) {
    const std::uint32_t place = number(self_);
    alive_[place] = true;
    set_boot(place, boot_);
    ++alive_count_;
    set_seats(std::move(seats));
}

void Members::set_seats(Seats seats) {
    seats_ = std::move(seats);
    if (!seats_.seated.empty()) return;
    seats_.seated.push_back(self_);
    seats_.size = 1;
}

bool Members::is_seated(const NodeId& node) const {
    return std::ranges::find(seats_.seated, node) != seats_.seated.end();
}

bool Members::counts(const NodeId& from, std::uint64_t electorate) const {
    const bool is_other = STARLING_MUTANT(345, electorate != seats_.number, electorate == no_vote);
    if (is_other && from != self_) disagreeing_.insert(from);
    return !is_other && is_seated(from);
}

Members::~Members() {
    for (std::uint32_t place = 0; place < met_.size(); ++place) {
        if (met_[place]) numbers_->release({place});
    }
}

// Its number, one for as long as this object lives.
std::uint32_t Members::number(const NodeId& node) {
    const auto known = numbers_->find(node);
    if (known && known->value < met_.size() && met_[known->value]) return known->value;
    const std::uint32_t place = numbers_->retain(node).value;
    if (place >= met_.size()) {
        boots_.resize(numbers_->capacity());
        alive_.resize(numbers_->capacity());
        met_.resize(numbers_->capacity());
    }
    met_[place] = true;
    return place;
}

// Members of a mesh mostly start within weeks of each other, and boots count milliseconds; others
// may say what they like.
void Members::set_boot(std::uint32_t place, Boot boot) {
    far_boots_.erase(place);
    const auto distance = static_cast<std::int64_t>(boot.value - boot_.value);
    const bool fits = distance > is_far && distance <= std::numeric_limits<std::int32_t>::max();
    boots_[place] = fits ? static_cast<std::int32_t>(distance) : is_far;
    if (!fits) far_boots_.emplace(place, boot);
}

Boot Members::boot_at(std::uint32_t place) const {
    const std::int32_t distance = boots_[place];
    if (distance == is_far) return far_boots_.at(place);
    return Boot{boot_.value + static_cast<std::uint64_t>(std::int64_t{distance})};
}

std::optional<std::uint32_t> Members::place_of(const NodeId& node) const {
    const auto known = numbers_->find(node);
    if (!known || known->value >= alive_.size() || !alive_[known->value]) return std::nullopt;
    return known->value;
}

void Members::alive(const NodeId& node, Boot boot) {
    if (node == self_) return;  // I1
    const std::uint32_t place = number(node);
    set_boot(place, alive_[place] ? std::max(boot_at(place), boot) : boot);
    alive_count_ += alive_[place] ? 0U : 1U;
    alive_[place] = true;
    gone_.erase(node);
    left_.erase(node);
    silent_.erase(node);
}

void Members::gone(const NodeId& node) {
    if (node == self_) return;  // I1
    left_.erase(node);
    drop(node);
}

// If this node was the silent one, it does not know how long the others have been.
void Members::silent(const NodeId& node, BootTime now) {
    if (node == self_) {  // I1
        for (auto& [other, since] : silent_) since = now;
        return;
    }
    gone(node);
    silent_[node] = now;
}

void Members::left(const NodeId& node) {
    if (node == self_) return;  // I1
    left_.insert(node);
    drop(node);
}

void Members::drop(const NodeId& node) {
    const std::uint32_t place = number(node);
    alive_count_ -= alive_[place] ? 1U : 0U;
    alive_[place] = false;
    behind_.erase(node);
    silent_.erase(node);
    gone_.insert(node);
}

bool Members::is_boot(const NodeId& node, Boot boot) const {
    const auto place = place_of(node);
    return place && boot_at(*place) == boot;
}

std::optional<Boot> Members::boot_of(const NodeId& node) const {
    const auto place = place_of(node);
    return place ? std::optional(boot_at(*place)) : std::nullopt;
}

bool Members::has_crashed(const NodeId& node, Boot boot) const {
    if (const auto present = boot_of(node)) return *present > boot;
    return gone_.contains(node) && !left_.contains(node) && !is_silent(node);
}

bool Members::is_awaited(const NodeId& node, Duration patience, BootTime now) const {
    const auto since = silent_.find(node);
    return since != silent_.end() && now < since->second + patience;
}

bool Members::is_gone(const NodeId& node, Boot boot, BootTime now) const {
    if (const auto place = place_of(node)) return boot_at(*place) > boot;
    return is_away(node, now);
}

bool Members::is_away(const NodeId& node, BootTime now) const {
    if (is_alive(node)) return false;
    return gone_.contains(node) || now >= settled_;
}

bool Members::lacks_majority(const Record& record, BootTime now) const {
    const std::vector<NodeId>& nodes = record.custodians;
    const auto away = static_cast<std::size_t>(std::count_if(
        nodes.begin(), nodes.end(), [&](const NodeId& node) { return is_away(node, now); }));
    return nodes.size() - away < majority_of(record);
}

void Members::lag(const NodeId& node, bool behind) {
    if (!behind) {
        behind_.erase(node);
    } else if (node != self_ && is_alive(node)) {
        behind_.insert(node);
    }
}

std::vector<NodeId> Members::custodians(const TaskId& task, std::size_t count) const {
    std::vector<NodeId> nodes = nearest(task, alive_count_);
    std::stable_partition(nodes.begin(), nodes.end(),
                          [&](const NodeId& node) { return !is_behind(node); });
    nodes.resize(std::min(count, nodes.size()));
    std::vector<NodeId> dead;
    for (const NodeId& node : gone_) {
        if (!left_.contains(node)) dead.push_back(node);
    }
    if (alive_count_ + dead.size() < 3) return nodes;
    for (const NodeId& node : dead) {
        if (nodes.size() < count) nodes.push_back(node);
    }
    return nodes;
}

std::vector<NodeId> Members::custodians_of_key(const TaskId& task) const {
    return best_of(seats_.seated, task, seats_.seated.size());
}

std::vector<NodeId> Members::custodians_of(const Record& record) const {
    const bool has_changed = seats_.number != 0 && !record.spec.key.empty();
    return has_changed ? custodians_of_key(record.id) : record.custodians;
}

void Members::update_custodians(Record& record) const {
    if (seats_.number == 0 || record.spec.key.empty()) return;
    record.custodians = custodians_of_key(record.id);
}

std::vector<NodeId> Members::nearest(const TaskId& task, std::size_t count) const {
    std::vector<NodeId> alive;
    for (std::uint32_t place = 0; place < alive_.size(); ++place) {
        if (alive_[place]) alive.push_back(numbers_->id_of({place}));
    }
    return best_of(alive, task, count);
}

std::vector<NodeId> Members::best_of(std::span<const NodeId> nodes, const TaskId& task,
                                     std::size_t count) {
    std::vector<std::pair<std::uint64_t, NodeId>> scored;
    const std::uint64_t tail = load_u64(task.view().last(8));
    for (const NodeId& node : nodes) {
        scored.emplace_back(draw(task.prefix(), node.prefix(), tail), node);
    }
    const auto kept = std::min(count, scored.size());
    std::partial_sort(scored.begin(), scored.begin() + static_cast<std::ptrdiff_t>(kept),
                      scored.end());
    std::vector<NodeId> best;
    for (std::size_t i = 0; i < kept; ++i) best.push_back(scored[i].second);
    return best;
}

}  // namespace starling::auction
