#include "node/services/groups/records/dead_letters.hpp"

#include "base/limits.hpp"
#include "node/services/groups/records/agreed_records.hpp"

#include <algorithm>
#include <charconv>

namespace starling::node {
namespace {

constexpr std::size_t dead_inline_bytes = 4 * 1024;
constexpr std::size_t dead_page_bytes = 56 * 1024;

struct DeadPage {
    std::vector<DeadEvent> letters;

    STARLING_FIELDS(letters)
};

std::size_t bytes_of_letters(const std::vector<DeadEvent>& letters) {
    std::size_t bytes = 0;
    for (const DeadEvent& each : letters) bytes += each.bytes();
    return bytes;
}

std::uint32_t requeued_in(const std::vector<DeadEvent>& letters) {
    return static_cast<std::uint32_t>(std::ranges::count_if(letters, &DeadEvent::is_requeued));
}

bool settle_in(std::vector<DeadEvent>& letters, const Floor& place, bool requeue) {
    const auto found = std::ranges::find(letters, place, &DeadEvent::place);
    if (found == letters.end() || found->is_requeued) return false;
    if (requeue)
        found->is_requeued = true;
    else
        letters.erase(found);
    return true;
}

void drop_replayed(std::vector<DeadEvent>& letters, std::uint64_t since_ms) {
    std::erase_if(letters, [&](const DeadEvent& each) { return each.published_ms >= since_ms; });
}

bool date_in(std::vector<DeadEvent>& letters, const std::map<Floor, std::uint64_t>& times) {
    bool is_changed = false;
    for (DeadEvent& each : letters) {
        const auto time = times.find(each.place);
        if (each.published_ms != 0 || time == times.end() || time->second == 0) continue;
        each.published_ms = time->second;
        is_changed = true;
    }
    return is_changed;
}

void move_requeued(std::vector<DeadEvent>& letters, std::vector<Floor>& again) {
    std::vector<DeadEvent> left;
    for (DeadEvent& each : letters) {
        if (each.is_requeued && again.size() < DeadLetters::again_max)
            again.push_back(each.place);
        else
            left.push_back(std::move(each));
    }
    letters = std::move(left);
}

}  // namespace

std::string DeadLetters::page_key(const DeadPageRef& page) const {
    return key_ + '/' + std::to_string(page.epoch) + '-' + std::to_string(page.hash);
}

std::optional<DeadLetters::Letters> DeadLetters::load(const DeadPageRef& page) const {
    auto stored = agreed_record<DeadPage>(store_, page_key(page), out_).first;
    if (!stored) return std::nullopt;
    if (page.replayed_ms != 0) drop_replayed(stored->letters, page.replayed_ms);
    if (page.requeued == page.count) {
        for (DeadEvent& each : stored->letters) each.is_requeued = true;
    }
    return std::move(stored->letters);
}

std::vector<DeadEvent> DeadLetters::all(const SlotRecord& record) const {
    Letters letters;
    for (const DeadPageRef& page : record.pages) {
        for (DeadEvent& each : load(page).value_or(Letters())) letters.push_back(std::move(each));
    }
    letters.insert(letters.end(), record.dead.begin(), record.dead.end());
    return letters;
}

bool DeadLetters::has_requeued(const SlotRecord& record) {
    return requeued_in(record.dead) > 0 ||
           std::ranges::any_of(record.pages, [](const auto& page) { return page.requeued > 0; });
}

std::uint32_t DeadLetters::requeue_all(SlotRecord& record) {
    std::uint32_t count = 0;
    for (DeadPageRef& page : record.pages) {
        count += page.count - std::exchange(page.requeued, page.count);
    }
    for (DeadEvent& each : record.dead) count += std::exchange(each.is_requeued, true) ? 0U : 1U;
    return count;
}

GroupWrite DeadLetters::write_of(const SlotRecord& record) const {
    return {key_, value_of_record(record), version_};
}

// Replaces a page, or appends one if `index` is the number of pages.
GroupWrite DeadLetters::with_page(SlotRecord record, std::size_t index, Letters letters) const {
    ++record.pages_epoch;
    if (letters.empty()) {
        record.pages.erase(record.pages.begin() + static_cast<std::ptrdiff_t>(index));
        return write_of(record);
    }
    DeadPageRef page{record.pages_epoch, 0, static_cast<std::uint32_t>(letters.size()),
                     requeued_in(letters)};
    Bytes bytes = encoded(DeadPage{std::move(letters)});
    page.hash = Hasher("starling/v1/dead-page").add(ByteView(bytes)).finish64();
    if (!load(page)) return {page_key(page), Value(std::move(bytes)), "", true};
    record.pages.resize(std::max(record.pages.size(), index + 1));
    record.pages[index] = page;
    if (record.pages.size() > pages_max) {
        record.dropped += record.pages.front().count;
        record.pages.erase(record.pages.begin());
    }
    return write_of(record);
}

std::optional<GroupWrite> DeadLetters::settle(const SlotRecord& record, const Floor& place,
                                              bool requeue) const {
    SlotRecord next = record;
    if (settle_in(next.dead, place, requeue)) return write_of(next);
    for (std::size_t index = 0; index < record.pages.size(); ++index) {
        auto letters = load(record.pages[index]);
        if (letters && settle_in(*letters, place, requeue)) {
            return with_page(std::move(next), index, std::move(*letters));
        }
    }
    return std::nullopt;
}

std::optional<GroupWrite> DeadLetters::tend(const SlotRecord& record) const {
    if (bytes_of_letters(record.dead) > dead_inline_bytes) return spill(record);
    // Each feed makes the consumers' nodes read the log again, so feeds are few and large.
    const bool has_room = record.checkpoint.again.size() <= again_max / 4;
    return has_room && has_requeued(record) ? feed(record) : std::nullopt;
}

GroupWrite DeadLetters::spill(SlotRecord record) const {
    Letters letters = std::exchange(record.dead, {});
    std::size_t index = record.pages.size();
    auto last = record.pages.empty() ? std::nullopt : load(record.pages.back());
    if (last && last->size() + letters.size() <= limits::page_items &&
        bytes_of_letters(*last) + bytes_of_letters(letters) <= dead_page_bytes) {
        letters.insert(letters.begin(), last->begin(), last->end());
        --index;
    }
    return with_page(std::move(record), index, std::move(letters));
}

std::optional<GroupWrite> DeadLetters::feed(SlotRecord record) const {
    for (std::size_t index = 0; index < record.pages.size(); ++index) {
        auto letters = record.pages[index].requeued > 0 ? load(record.pages[index]) : std::nullopt;
        if (!letters) continue;
        move_requeued(*letters, record.checkpoint.again);
        return with_page(std::move(record), index, std::move(*letters));
    }
    if (requeued_in(record.dead) == 0) return std::nullopt;
    move_requeued(record.dead, record.checkpoint.again);
    return write_of(record);
}

void DeadLetters::follow_reset(SlotRecord& record, const GroupRecord& group) const {
    if (record.reset == group.reset) return;
    SlotRecord old = record;
    record.begin_again(group.reset);
    const std::uint64_t since_ms = group.begin.since_ms;
    if (!group.keeps_letters_of(old.reset) || since_ms == 0) return;
    record.checkpoint.again = std::move(old.checkpoint.again);
    record.dead = std::move(old.dead);
    drop_replayed(record.dead, since_ms);
    for (const DeadPageRef& page : old.pages) {
        DeadPageRef rest = page;
        if (rest.replayed_ms == 0 || since_ms < rest.replayed_ms) rest.replayed_ms = since_ms;
        const auto letters = load(rest);
        if (letters) {  // otherwise the old counts are upper bounds
            rest.count = static_cast<std::uint32_t>(letters->size());
            rest.requeued = requeued_in(*letters);
        }
        if (rest.count > 0)
            record.pages.push_back(letters && rest.count == page.count ? page : rest);
    }
}

std::optional<GroupWrite> DeadLetters::date(SlotRecord record,
                                            const std::map<Floor, std::uint64_t>& times) const {
    for (std::size_t index = 0; index < record.pages.size(); ++index) {
        auto letters = load(record.pages[index]);
        if (letters && date_in(*letters, times)) {
            return with_page(std::move(record), index, std::move(*letters));
        }
    }
    return date_in(record.dead, times) ? std::optional(write_of(record)) : std::nullopt;
}

std::vector<std::string> DeadLetters::unused_pages(const SlotRecord& record) const {
    const std::string prefix = key_ + '/';
    std::vector<std::string> unused;
    for (const crdt::View& view : store_.list(prefix, "", 2 * pages_max, out_)) {
        std::uint64_t epoch = 0;
        std::from_chars(view.key.data() + prefix.size(), view.key.data() + view.key.size(), epoch);
        const auto is_this = [&](const DeadPageRef& page) {
            return page.epoch == epoch && page_key(page) == view.key;
        };
        if (epoch <= record.pages_epoch && std::ranges::none_of(record.pages, is_this)) {
            unused.push_back(view.key);
        }
    }
    return unused;
}

}  // namespace starling::node
