#include "node/services/state/overwritten_values.hpp"

#include "base/blob_ref.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "crdt/ancestry.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/public_values.hpp"
#include "node/services/state/state_values.hpp"

#include <algorithm>
#include <charconv>
#include <functional>

namespace starling::node {
namespace {

constexpr std::string_view overwritten_prefix = "starling/conflict-lost/";
constexpr std::size_t overwritten_hash_digits = 32;
constexpr std::size_t overwritten_stem_bytes =
    overwritten_prefix.size() + overwritten_hash_digits + 1;
constexpr std::size_t overwritten_time_digits = 16;
constexpr std::size_t overwritten_listed_max = 64;

std::string overwritten_stem(std::string_view key) {
    const std::string hash = Hasher("starling/v1/overwritten").add(key).finish().hex();
    return std::string(overwritten_prefix) + hash.substr(0, overwritten_hash_digits) + '/';
}

std::string overwritten_name(const std::string& key, const crdt::Sibling& loser) {
    std::string time = std::to_string(shown_trace(loser.author.trace, loser.time.ms()).written_ms);
    time.insert(0, overwritten_time_digits - std::min(time.size(), overwritten_time_digits), '0');
    if (crdt::is_tombstone(loser.value)) time += 'd';
    return overwritten_stem(key) + time + '/' + version_text(loser.version);
}

bool is_overwritten_delete(const crdt::View& row) {
    return row.key.at(overwritten_stem_bytes + overwritten_time_digits) == 'd';
}

std::vector<crdt::View> overwritten_rows(crdt::Store& store, const std::string& key,
                                         const Turn& turn) {
    auto rows = store.list(overwritten_stem(key), {}, overwritten_listed_max, turn.out,
                           wall_ms(turn.now.mesh_time()));
    std::size_t bytes = 0;
    const auto is_beyond = [&](const crdt::View& row) {
        return std::exchange(bytes, bytes + whole_size(row.value)) > limits::page_bytes / 2;
    };
    rows.erase(std::ranges::find_if(rows, is_beyond), rows.end());
    return rows;
}

// The reference to a large value has no ancestry, so there the replacing write is the evidence.
bool depends_on_value(const crdt::Sibling& write, bool is_replaced_conditionally) {
    if (crdt::is_tombstone(write.value)) return true;
    if (BlobRef::from_encoded(write.value)) return is_replaced_conditionally;
    const crdt::Ancestry ancestry = crdt::Ancestry::in(write.value);
    return !ancestry.clock.empty() || ancestry.tested != crdt::ShortDot{};
}

}  // namespace

std::vector<Rival> overwritten_values(crdt::Store& store, const std::string& key,
                                      const Turn& turn) {
    std::vector<Rival> rivals;
    for (const crdt::View& row : overwritten_rows(store, key, turn)) {
        const std::string_view rest = std::string_view(row.key).substr(overwritten_stem_bytes);
        const std::string version(rest.substr(rest.find('/') + 1));
        Rival& rival = rivals.emplace_back(Rival{detail::unpacked(row.value), version,
                                                 version.substr(0, version.find('.')),
                                                 row.author.agent, row.author.reason});
        std::from_chars(rest.data(), rest.data() + rest.size(), rival.written_ms);
        rival.overwritten = true;
        rival.deleted = is_overwritten_delete(row);
    }
    return rivals;
}

OverwrittenValues::OverwrittenValues(crdt::Store& store) : store_(store) {
    std::set<std::string> stems;
    store_.values().each_name_from(overwritten_prefix,
                                   [&](std::string_view name, crdt::Type, ByteView) {
                                       if (!name.starts_with(overwritten_prefix)) return false;
                                       stems.emplace(name.substr(0, overwritten_stem_bytes));
                                       return true;
                                   });
    for (const std::string& stem : stems) index(stem);
}

Result<void> OverwrittenValues::keep(std::span<const crdt::Operation> operations,
                                     bool is_conditional, const Policy& policy, const Turn& turn) {
    const std::uint64_t now_ms = wall_ms(turn.now.mesh_time());
    for (const crdt::Operation& operation : operations) {
        const bool deletes = operation.verb == crdt::Verb::clear;
        if (operation.verb != crdt::Verb::assign && !deletes) continue;
        const std::string& key = operation.key;
        if (deletes && keys_.contains(key)) {  // the deletes that had lost take effect with it
            auto rows = overwritten_rows(store_, key, turn);
            std::erase_if(rows, std::not_fn(is_overwritten_delete));
            drop_rows(rows, turn);
        }
        const auto& contested = store_.values(key, turn.out).contested();
        if (contested.empty()) continue;
        const auto first = contested.lower_bound({key, crdt::Type::lww});
        if (first == contested.end() || first->first != key) continue;
        if (STARLING_MUTANT(539, policy.conflict_rule(key).merge == Merge::latest, true)) continue;
        for (const crdt::View& view : shown_views(store_.read(key, turn.out, now_ms), policy)) {
            const auto is_relative = [&](const crdt::Sibling& each) {
                return depends_on_value(each, is_conditional);
            };
            if (std::ranges::none_of(view.siblings, is_relative)) continue;
            for (const crdt::Sibling& loser : std::span(view.siblings).subspan(1)) {
                // The writer has seen every value of a multi-value register, but not its deletes.
                const bool is_lost =
                    crdt::is_tombstone(loser.value) ? !deletes : view.type == crdt::Type::lww;
                if (auto kept = is_lost ? keep_loser(view, loser, turn) : Result<void>(); !kept)
                    return kept;
            }
        }
    }
    return {};
}

Result<void> OverwrittenValues::keep_loser(const crdt::View& view, const crdt::Sibling& loser,
                                           const Turn& turn) {
    const auto last_ms = wall_ms(turn.now.mesh_time() + kept_for);
    const auto own_ms = crdt::is_tombstone(loser.value) ? view.expires_ms : loser.expires_ms;
    auto record = crdt::Operation::assign(overwritten_name(view.key, loser),
                                          value_bytes(detail::unpacked(loser.value)));
    record.expires_ms = own_ms == 0 ? last_ms : std::min(last_ms, own_ms);  // I3
    const crdt::WriteInfo info{loser.author.agent, loser.author.reason, view.key, {}};
    const auto written =
        store_.write({std::move(record)}, info, turn.neighbours, turn.now, turn.out);
    if (!written) return tl::unexpected(written.error());
    return {};
}

void OverwrittenValues::drop(const std::string& key, const Turn& turn) {
    drop_rows(overwritten_rows(store_, key, turn), turn);
}

// The store refuses this only if it refuses every write, and the values then stay listed.
void OverwrittenValues::drop_rows(const std::vector<crdt::View>& rows, const Turn& turn) {
    if (rows.empty()) return;
    std::vector<crdt::Operation> clears;
    clears.reserve(rows.size());
    for (const crdt::View& row : rows) clears.push_back(crdt::Operation::clear(row.key));
    static_cast<void>(store_.write(std::move(clears), {}, turn.neighbours, turn.now, turn.out));
}

void OverwrittenValues::on_change(const crdt::Change& change) {
    if (change.key.starts_with(overwritten_prefix))
        index(change.key.substr(0, overwritten_stem_bytes));
}

void OverwrittenValues::index(const std::string& stem) {
    const std::vector<crdt::View> first = store_.values().list(stem, {}, 1);
    if (!first.empty()) {
        keys_.insert(key_of_stem_[stem] = first.front().author.trace);
    } else if (const auto known = key_of_stem_.extract(stem)) {
        keys_.erase(known.mapped());
    }
}

}  // namespace starling::node
