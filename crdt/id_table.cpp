#include "crdt/id_table.hpp"

#include "base/assert.hpp"

#include <utility>

namespace starling::crdt {
namespace {

constexpr std::size_t id_shards = 256;
constexpr std::uint32_t cell_in_use = 1U << 31U;  // the other bits are those of the entry's number

constexpr std::uint64_t erased_flag = 1;
constexpr std::uint64_t message_flag = 2;
constexpr std::uint64_t copied_flag = 4;
constexpr unsigned id_flag_bits = 3;

std::size_t home_cell(std::uint64_t name, std::size_t cells) {
    return ((name >> 32U) * cells) >> 32U;
}

std::size_t cell_after(std::size_t cell, std::size_t cells) {
    return cell + 1 == cells ? 0 : cell + 1;
}

}  // namespace

std::size_t IdTable::position_in(std::uint32_t cell) const {
    return (cell - first_) % cell_in_use;
}

std::size_t IdTable::cell_of(const Shard& shard, std::uint64_t name) const {
    std::size_t cell = home_cell(name, shard.cells.size());
    while (shard.cells[cell] != 0 && entries_[position_in(shard.cells[cell])].name != name)
        cell = cell_after(cell, shard.cells.size());
    return cell;
}

std::optional<GivenId> IdTable::at(std::uint64_t number) const {
    if (number < first_ || number >= end()) return std::nullopt;
    const Entry& entry = entries_[number - first_];
    if ((entry.stamp & erased_flag) != 0) return std::nullopt;
    const bool is_message = (entry.stamp & message_flag) != 0;
    return GivenId{entry.name,
                   entry.imprint,
                   {origins_[entry_origins_[number - first_]], entry.counter},
                   entry.stamp >> id_flag_bits,
                   is_message ? 0 : entry.detail,
                   is_message ? entry.detail : 0,
                   (entry.stamp & copied_flag) != 0};
}

std::optional<GivenId> IdTable::find(std::uint64_t name) const {
    if (size_ == 0) return std::nullopt;
    const Shard& shard = shards_[name % id_shards];
    const std::uint32_t cell = shard.used == 0 ? 0 : shard.cells[cell_of(shard, name)];
    return cell == 0 ? std::nullopt : at(first_ + position_in(cell));
}

// Leaves it half full.
void IdTable::resize(Shard& shard) const {
    const auto before = std::exchange(shard.cells, std::vector<std::uint32_t>(2 * shard.used + 4));
    for (const std::uint32_t each : before) {
        if (each == 0) continue;
        std::size_t cell = home_cell(entries_[position_in(each)].name, shard.cells.size());
        while (shard.cells[cell] != 0) cell = cell_after(cell, shard.cells.size());
        shard.cells[cell] = each;
    }
}

void IdTable::add(const GivenId& id) {
    STARLING_ASSERT(entries_.size() < cell_in_use);
    shards_.resize(id_shards);
    Shard& shard = shards_[id.name % id_shards];
    if (4 * (shard.used + 1) > 3 * shard.cells.size()) resize(shard);
    std::uint32_t& cell = shard.cells[cell_of(shard, id.name)];
    STARLING_ASSERT(cell == 0);
    cell = static_cast<std::uint32_t>(end()) | cell_in_use;
    ++shard.used;
    ++size_;

    const auto [origin, is_new] =
        origin_numbers_.try_emplace(id.version.origin, static_cast<std::uint32_t>(origins_.size()));
    if (is_new) origins_.push_back(id.version.origin);
    entry_origins_.push_back(origin->second);
    const std::uint64_t flags =
        (id.sent_ms != 0 ? message_flag : 0) | (id.is_copied ? copied_flag : 0);
    entries_.push_back({id.name, id.imprint, id.version.counter,
                        id.sent_ms != 0 ? id.sent_ms : id.agreed,
                        id.since_ms << id_flag_bits | flags});
}

// Later cells of the same run move up, so that no search ends early at the hole.
void IdTable::vacate(Shard& shard, std::size_t cell) const {
    const std::size_t cells = shard.cells.size();
    const auto distance = [&](std::size_t from, std::size_t to) {
        return to >= from ? to - from : to + cells - from;
    };
    for (std::size_t next = cell_after(cell, cells); shard.cells[next] != 0;
         next = cell_after(next, cells)) {
        const std::size_t home = home_cell(entries_[position_in(shard.cells[next])].name, cells);
        if (distance(home, next) < distance(cell, next)) continue;
        shard.cells[cell] = shard.cells[next];
        cell = next;
    }
    shard.cells[cell] = 0;
    --shard.used;
}

std::optional<GivenId> IdTable::erase(std::uint64_t name) {
    const auto found = find(name);
    if (!found) return std::nullopt;
    Shard& shard = shards_[name % id_shards];
    const std::size_t cell = cell_of(shard, name);
    entries_[position_in(shard.cells[cell])].stamp |= erased_flag;
    vacate(shard, cell);
    if (4 * shard.used + 16 < shard.cells.size()) resize(shard);
    --size_;
    for (; !entries_.empty() && (entries_.front().stamp & erased_flag) != 0; ++first_) {
        entries_.pop_front();
        entry_origins_.pop_front();
    }
    return found;
}

}  // namespace starling::crdt
