#include "features/questions/service/question_index.hpp"

#include "base/characters.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "quorum/past_decisions.hpp"

#include <algorithm>
#include <charconv>
#include <iterator>

namespace starling::node {
namespace {

// Half of the voters' table. Retention shrinks between a quarter and a half of this.
constexpr std::uint64_t all_questions_bytes = limits::register_bytes / 2;

// A cursor is TIME/ID.
std::optional<std::pair<std::uint64_t, std::string>> question_cursor(const std::string& text) {
    if (text.empty()) return {{0, {}}};
    std::uint64_t time = 0;
    const char* last = text.data() + text.size();
    const auto [end, error] = std::from_chars(text.data(), last, time);
    if (error != std::errc() || end == last || *end != '/') return std::nullopt;
    return {{time, std::string(end + 1, last)}};
}

}  // namespace

const QuestionIndex::Item& QuestionIndex::note(const QuestionRecord& record, std::size_t bytes,
                                               bool is_live, Moment now) {
    const std::string& id = record.request.id;
    const Item* known = find(id);
    if (known == nullptr || known->asked_ms != record.asked_ms) {
        forget(id);
        const Duration left = STARLING_MUTANT(
            301, record.request.within,
            std::chrono::milliseconds(static_cast<std::int64_t>(record.until_ms())) -
                now.wall.time_since_epoch());
        // The asker's clock may be behind. The margin lets `elapsed` come first without a step.
        const WallTime seen_until = now.wall + bounded(left) + std::chrono::seconds{1};
        const std::uint64_t overdue_ms =
            std::max(record.until_ms(), is_live ? wall_ms(seen_until) : 0);
        items_[id] = {record.asked_ms, record.request.to, 0, overdue_ms,
                      now.boot_time + bounded(left)};
        all_.emplace(record.asked_ms, id);
        open_.emplace(record.asked_ms, id);
        due_.emplace(overdue_ms, id);
    }
    Item& item = items_.at(id);
    bytes_ = bytes_ - item.bytes + bytes;
    item.bytes = bytes;
    if (!record.is_open() && !item.ended_ms) {
        // One clock that was far behind must not shorten the retention.
        const std::uint64_t ended_ms = std::max(record.ended_ms, record.asked_ms);
        item.ended_ms = ended_ms;
        item.end_seen = now.boot_time;
        item.state = record.state;
        open_.erase({item.asked_ms, id});
        due_.erase({item.overdue_ms, id});
        ended_.emplace(ended_ms, id);
    }
    return item;
}

bool QuestionIndex::forget(const std::string& id) {
    const auto found = items_.find(id);
    if (found == items_.end()) return false;
    const Item& item = found->second;
    bytes_ -= item.bytes;
    all_.erase({item.asked_ms, id});
    open_.erase({item.asked_ms, id});
    due_.erase({item.overdue_ms, id});
    ended_.erase({item.ended_ms.value_or(0), id});
    items_.erase(found);
    return true;
}

const QuestionIndex::Item* QuestionIndex::find(const std::string& id) const {
    const auto found = items_.find(id);
    return found == items_.end() ? nullptr : &found->second;
}

const QuestionIndex::Order& QuestionIndex::order_for(const QuestionQuery& query) const {
    if (query.by_deadline) return due_;
    if (query.states.empty()) return query.all ? all_ : open_;
    const auto open = std::ranges::count(query.states, QuestionState::open);
    if (open == 0) return ended_;
    return open == std::ssize(query.states) ? open_ : all_;
}

Result<QuestionIndex::Listed> QuestionIndex::list(const QuestionQuery& query) const {
    const auto cursor = question_cursor(query.after);
    if (!cursor) {
        return failure(ErrorCode::invalid, "question_malformed",
                       "'" + printable(query.after) + "' is not a valid cursor",
                       "pass `last` of the previous page");
    }
    if (query.by_deadline && (query.all || !query.states.empty())) {
        return failure(ErrorCode::invalid, "question_malformed",
                       "only open questions are listed by deadline",
                       "omit either by_deadline, or all and state");
    }
    const Order& order = order_for(query);
    const std::size_t max = std::clamp<std::size_t>(query.max, 1, limits::page_items);
    Listed listed{{.last = query.after, .open = open_.size()}, {}};
    std::size_t bytes = 0;
    auto next = query.newest ? order.lower_bound(*cursor) : order.upper_bound(*cursor);
    if (query.newest && query.after.empty()) next = order.end();
    while (next != (query.newest ? order.begin() : order.end())) {
        const auto each = query.newest ? --next : next++;
        const std::string& id = each->second;
        const Item& item = items_.at(id);
        const bool is_for_others = !query.to.empty() && !item.to.empty() && item.to != query.to;
        if (is_for_others || !id.starts_with(query.prefix)) continue;
        if (!query.states.empty() && std::ranges::count(query.states, item.state) == 0) continue;
        bytes += item.bytes;
        listed.page.more = listed.ids.size() == max || bytes > limits::page_bytes;
        if (listed.page.more) break;
        listed.ids.push_back(id);
        listed.page.last = std::to_string(each->first) + '/' + id;
    }
    return listed;
}

std::vector<std::string> QuestionIndex::past_retention(Moment now) const {
    const Duration retention = quorum::decision_retention(bytes_, all_questions_bytes);
    const auto retention_ms = static_cast<std::uint64_t>(count_ms(retention));
    std::vector<std::string> ids;
    for (const auto& [ended_ms, id] : ended_) {
        if (ended_ms + retention_ms > wall_ms(now.wall)) break;
        if (now.boot_time - items_.at(id).end_seen >= least_retention) ids.push_back(id);
    }
    return ids;
}

bool QuestionIndex::is_full() const {
    return bytes_ >= all_questions_bytes;
}

}  // namespace starling::node
