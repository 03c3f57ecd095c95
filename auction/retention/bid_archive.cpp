#include "auction/retention/bid_archive.hpp"

#include "base/fetch_tags.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <array>

namespace starling::auction {
namespace {

constexpr std::uint64_t archive_tags = first_tag(Fetcher::bid_archive);
constexpr std::size_t archive_reads = 128;  // each holds an answer of up to one frame
constexpr std::size_t marker_bytes = 1;     // every table is longer

std::array<std::uint8_t, TaskId::size + 1> table_key(const TaskId& task) {
    std::array<std::uint8_t, TaskId::size + 1> key{};
    std::ranges::copy(task.bytes, key.begin());
    key.back() = 'b';
    return key;
}

Attempt* attempt_with_table(Attempts& attempts) {
    const auto found =
        std::ranges::find_if(attempts, [](const Attempt& each) { return !each.bids.empty(); });
    return found == attempts.end() ? nullptr : &*found;
}

}  // namespace

void BidArchive::put_away(const TaskId& task, Attempts& attempts, Effects& out) {
    Attempt* attempt = attempt_with_table(attempts);
    if (attempt == nullptr || attempt->bids.size() == marker_bytes) return;
    out.persist(Table::contents, table_key(task), ByteView(attempt->bids));
    attempt->bids = Bytes(marker_bytes);
}

void BidArchive::erase(const TaskId& task, Attempts& attempts, Effects& out) {
    Attempt* attempt = attempt_with_table(attempts);
    if (attempt == nullptr) return;
    erase(task, out);
    attempt->bids = Bytes();
}

void BidArchive::erase(const TaskId& task, Effects& out) {
    out.erase(Table::contents, table_key(task));
}

void BidArchive::send(const NodeId& to, QueryAnswer answer, Effects& out) {
    const Attempt* attempt =
        answer.views.empty() ? nullptr : attempt_with_table(answer.views.front().attempts);
    const bool is_on_disk = attempt != nullptr && attempt->bids.size() == marker_bytes;
    if (!is_on_disk || waiting_.size() >= archive_reads) return out.send(to, answer);
    const std::uint64_t tag = archive_tags | ++last_read_;
    const auto key = table_key(answer.views.front().id);
    out.fetch(tag, Table::contents, key, key);
    waiting_.try_emplace(tag, to, std::move(answer));
}

bool BidArchive::on_fetched(std::uint64_t tag, std::span<const ByteView> stored, Effects& out) {
    const auto read = waiting_.extract(tag);
    if (!read) return false;
    auto& [to, answer] = read.mapped();
    if (!stored.empty() && stored.front().size() <= limits::bid_table_bytes) {
        attempt_with_table(answer.views.front().attempts)->bids = copy_of(stored.front());
    }
    out.send(to, answer);
    return true;
}

}  // namespace starling::auction
