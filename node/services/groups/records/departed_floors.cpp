#include "node/services/groups/records/departed_floors.hpp"

#include "base/limits.hpp"
#include "node/services/groups/records/group_writes.hpp"

#include <algorithm>
#include <iterator>
#include <set>

namespace starling::node {
namespace {

constexpr std::string_view departed_prefix = "starling/departed/";
constexpr Duration removed_looked_at_every = std::chrono::minutes{10};
constexpr Duration failed_page_rest = std::chrono::seconds{1};
constexpr std::size_t removed_nodes_listed_min = 16;
constexpr std::size_t departed_floors_full = 256;  // a page takes no further node
constexpr std::size_t departed_boots_max = 64;     // of one node; later ones keep their floors

std::string departed_key(std::uint64_t number) {
    return std::string(departed_prefix) + std::to_string(number);
}

}  // namespace

bool is_first_present(const gossip::Gossip& gossip) {
    const auto members = gossip.ids_after(std::nullopt, limits::members);
    const auto first =
        std::ranges::find_if(members, [&](const NodeId& id) { return gossip.is_present(id); });
    return first == members.end() || *first == gossip.id();
}

DepartedFloors::DepartedFloors(crdt::Store& store, const gossip::Gossip& gossip,
                               ServiceCalls& calls, WriteHooks& hooks)
    : store_(store), gossip_(gossip), calls_(calls) {
    hooks.changes.push_back(
        {departed_prefix, [this](const crdt::Change&, const Turn&) { is_stale_ = true; }});
}

void DepartedFloors::refresh(Effects& out) {
    if (!std::exchange(is_stale_, false)) return;
    while (auto page = agreed_record<DepartedPage>(store_, departed_key(pages() + 1), out).first) {
        std::set<std::uint64_t> nodes;
        for (const Floor& floor : page->floors) nodes.insert(floor.node);
        for (const std::uint64_t node : nodes) listed_.emplace(node, pages());
        pages_.push_back(std::move(*page));
    }
}

bool DepartedFloors::covers(const Floor& place, std::uint64_t pages) const {
    const auto [first, end] = listed_.equal_range(place.node);
    return std::any_of(first, end, [&](const auto& each) {
        return each.second < pages && is_below(pages_[each.second].floors, place);
    });
}

// The outputs of a forgotten mailbox have all expired, so nothing waits for them.
bool DepartedFloors::has_received(const Floor& floor) const {
    if (floor.counter == 0 || floor.boot == crdt::stream_boot) return true;
    NodeId lowest;
    copy_into(std::span(lowest.bytes).first<sizeof floor.node>(), crdt::key_of(floor.node));
    const auto head = store_.heads().lower_bound({lowest, Boot{}});
    if (head == store_.heads().end() || head->first.node.prefix() != floor.node) return false;
    const crdt::Dot last{{head->first.node, floor.boot}, floor.counter};
    return store_.has_passed({last, last});
}

std::uint64_t DepartedFloors::pages_received() const {
    const auto is_here = [this](const Floor& floor) { return has_received(floor); };
    while (received_ < pages() && std::ranges::all_of(pages_[received_].floors, is_here)) {
        ++received_;
    }
    return received_;
}

std::pair<std::optional<GroupRecord>, std::string> DepartedFloors::group(const std::string& key,
                                                                         Effects& out) {
    refresh(out);
    auto found = agreed_record<GroupRecord>(store_, key, out);
    if (found.first) found.first->begin.departed_floors = this;
    return found;
}

std::pair<std::optional<SlotRecord>, std::string> DepartedFloors::slot(const std::string& key,
                                                                       Effects& out) {
    refresh(out);
    auto found = agreed_record<SlotRecord>(store_, key, out);
    if (found.first) found.first->checkpoint.departed_floors = this;
    return found;
}

void DepartedFloors::list(std::vector<Floor> floors, Then then) {
    std::ranges::sort(floors);
    const Value page = value_of_record(DepartedPage{std::move(floors)});
    calls_.ask(group_write_ask({departed_key(pages() + 1), page, ""}, gossip_),
               [then = std::move(then)](const Result<Written>& written, const Turn& turn) {
                   then(written.has_value(), turn);
               });
}

// I2. The first floor of a node covers the boots that it has retired, and no others.
std::vector<Floor> DepartedFloors::unlisted_floors() const {
    std::vector<Floor> floors;
    const crdt::HeadMap& heads = store_.heads();
    for (auto head = heads.begin(); head != heads.end() && floors.size() < departed_floors_full;) {
        const NodeId node = head->first.node;
        crdt::Retired retired;
        std::vector<Floor> boots;
        for (; head != heads.end() && head->first.node == node; ++head) {
            retired = std::max(retired, head->second.retired);
            boots.push_back(floor_at({head->first, head->second.counter}));
        }
        if (!gossip_.is_removed(node) || listed_.contains(node.prefix())) continue;
        std::erase_if(boots, [&](const Floor& each) { return each.boot <= retired.boot; });
        boots.resize(std::min(boots.size(), departed_boots_max));
        floors.push_back({node.prefix(), retired.boot, retired.counter});
        floors.insert(floors.end(), boots.begin(), boots.end());
    }
    return floors;
}

// An uninformed member may still pass on writes of a removed node, so its floors must be the same
// at two looks.
void DepartedFloors::list_removed_nodes(const Turn& turn) {
    if (turn.now.boot_time < looks_ || gossip_.revocations().is_empty()) return;
    looks_ = turn.now.boot_time + removed_looked_at_every;
    if (!store_.has_caught_up() || !is_first_present(gossip_)) return;
    const std::vector<Floor> before = std::exchange(unlisted_, unlisted_floors());
    std::set<std::uint64_t> nodes;
    for (const Floor& floor : unlisted_) nodes.insert(floor.node);
    for (const Floor& floor : unlisted_) {
        if (!std::ranges::binary_search(before, floor)) nodes.erase(floor.node);
    }
    std::vector<Floor> floors;
    std::ranges::copy_if(unlisted_, std::back_inserter(floors),
                         [&](const Floor& floor) { return nodes.contains(floor.node); });
    if (nodes.size() < removed_nodes_listed_min && floors.size() < departed_floors_full) return;
    list(std::move(floors), [this](bool is_listed, const Turn& later) {
        if (!is_listed) looks_ = later.now.boot_time + failed_page_rest;
    });
}

}  // namespace starling::node
