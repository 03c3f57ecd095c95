#include "node/services/votes/vote_index.hpp"

#include "base/limits.hpp"

#include <algorithm>
#include <chrono>

namespace starling::node {
namespace {

constexpr std::size_t vote_overhead_bytes = 256;  // of a name in the voters' table
constexpr std::size_t votes_retained_bytes = 64 * 1024 * 1024;
constexpr std::size_t votes_full_bytes = 96 * 1024 * 1024;
constexpr Duration vote_id_remembered = std::chrono::hours{1};

bool has_been_closed_for(Duration time, std::uint64_t closed_ms, std::uint64_t now_ms) {
    const auto ms = std::chrono::floor<std::chrono::milliseconds>(time).count();
    return now_ms >= closed_ms && std::cmp_greater_equal(now_ms - closed_ms, ms);
}

}  // namespace

void VoteIndex::put(const std::string& id, std::optional<std::uint64_t> closed_ms,
                    std::size_t bytes) {
    erase(id);
    const Stored stored{closed_ms, bytes + id.size() + vote_overhead_bytes};
    entries_.emplace(id, stored);
    bytes_ += stored.bytes;
    if (closed_ms) closed_.emplace(*closed_ms, id);
}

void VoteIndex::erase(const std::string& id) {
    const auto found = entries_.find(id);
    if (found == entries_.end()) return;
    const Stored stored = found->second;
    entries_.erase(found);
    bytes_ -= stored.bytes;
    if (stored.closed_ms) closed_.erase({*stored.closed_ms, id});
}

bool VoteIndex::is_full() const {
    return bytes_ >= votes_full_bytes;
}

std::vector<std::string> VoteIndex::expired(std::uint64_t now_ms, std::size_t most) const {
    std::vector<std::string> ids;
    std::size_t left = bytes_;
    for (const auto& [closed_ms, id] : closed_) {
        const Duration kept =
            left > votes_retained_bytes ? vote_id_remembered : limits::decision_kept;
        if (ids.size() == most || !has_been_closed_for(kept, closed_ms, now_ms)) break;
        ids.push_back(id);
        left -= entries_.at(id).bytes;
    }
    return ids;
}

NamePage VoteIndex::merged(NamePage page, const DecideListAsk& ask, std::uint64_t now_ms) const {
    const NameQuery& query = ask.query;
    const std::size_t most = std::clamp<std::size_t>(query.max, 1, limits::list_entries);
    std::set<std::string> added;
    auto each = entries_.lower_bound(std::max(query.prefix, query.after));
    for (; each != entries_.end() && added.size() <= most; ++each) {
        const std::string& id = each->first;
        if (!id.starts_with(query.prefix) || (page.more && id > page.last)) break;
        const std::uint64_t closed_ms = each->second.closed_ms.value_or(now_ms);
        const bool is_old = has_been_closed_for(limits::decision_name_held, closed_ms, now_ms);
        if (id != query.after && (ask.all || !is_old)) added.insert(id);
    }
    if (added.empty()) return page;
    added.insert(page.names.begin(), page.names.end());
    page.names.assign(added.begin(), added.end());
    const bool is_cut = page.names.size() > most;
    if (is_cut) page.names.resize(most);
    if (is_cut || !page.more) page.last = page.names.back();
    page.more = page.more || is_cut;
    return page;
}

}  // namespace starling::node
