#include "node/services/groups/delivery/group_shares.hpp"

#include "base/fetch_tags.hpp"
#include "node/kit/undecodable.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr std::uint64_t feed_tag = first_tag(Fetcher::group_shares);
// Tidying a checkpoint waits for no input. A tick of every share costs little this seldom.
constexpr Duration all_woken_every = std::chrono::seconds{1};

std::uint64_t fed_number_of(const FetchedRecord& record) {
    return load_u64(ByteView(record.key).first(crdt::number_bytes));
}

void fetch_for_feeds(const crdt::EventLog& log, std::uint64_t from, Effects& out) {
    out.fetch(feed_tag, Table::events, crdt::key_of(std::max(from, log.first())),
              crdt::key_of(log.end() - 1));
}

}  // namespace

void GroupShares::join(CallId call, const GroupServeAsk& ask) {
    const GroupOptions& options = ask.options;
    all_.try_emplace(options.group, context_, liveness_, options.group);
    consumers_[call] = options.group;
    wake(options.group)->join(call, ask);
}

void GroupShares::leave(CallId call) {
    const auto consumer = consumers_.extract(call);
    if (GroupShare* share = consumer ? wake(consumer.mapped()) : nullptr) share->leave(call);
}

GroupShare* GroupShares::wake(std::string_view group) {
    const auto found = all_.find(group);
    return found == all_.end() ? nullptr : awake_[found->first] = &found->second;
}

void GroupShares::wake_all() {
    if (awake_.size() == all_.size()) return;
    for (auto& [name, share] : all_) awake_[name] = &share;
}

const std::string* GroupShares::group_of(CallId consumer) const {
    const auto found = consumers_.find(consumer);
    return found == consumers_.end() ? nullptr : &found->second;
}

GroupShares::Awake::const_iterator GroupShares::with_work(std::uint64_t work) const {
    return std::ranges::find_if(
        awake_, [&](const auto& each) { return each.second->deliveries().has(work); });
}

void GroupShares::on_tick(const Turn& turn) {
    const bool is_unsettled = liveness_.is_in_doubt() || context_.is_draining ||
                              !context_.store.event_gaps().empty() ||
                              context_.inheritance.is_pending();
    if (is_unsettled || turn.now.boot_time >= all_woken_ + all_woken_every) {
        all_woken_ = turn.now.boot_time;
        wake_all();
    }
    for (const auto& [group, losses] : context_.losses.all()) wake(group);
    if (awake_.size() == all_.size()) asleep_from_ = UINT64_MAX;
    for (auto each = awake_.begin(); each != awake_.end();) {
        GroupShare& share = *each->second;
        share.on_tick(turn);
        if (share.is_over()) {
            const auto over = all_.find(each->first);
            each = awake_.erase(each);
            all_.erase(over);
        } else if (!is_unsettled && share.is_idle()) {
            asleep_from_ = std::min(asleep_from_, context_.store.events().end());
            each = awake_.erase(each);
        } else {
            ++each;
        }
    }
    read_on(turn);
}

// Begins a round at the group that is furthest behind. on_fetched() continues it with one page for
// each group further ahead, so that a long backlog does not hold up the others.
void GroupShares::read_on(const Turn& turn) {
    if (reading_) return;
    const crdt::EventLog& log = context_.store.events();
    std::uint64_t from = std::min(log.end(), asleep_from_);
    for (const auto& [name, share] : awake_)
        from = std::min(from, share->feed().wanted().value_or(from));
    if (from == log.end()) return;
    reading_ = {from, log.end()};
    fetch_for_feeds(log, from, turn.out);
}

bool GroupShares::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                             const Turn& turn) {
    if (tag != feed_tag) return false;
    const Reading reading = *std::exchange(reading_, std::nullopt);
    const std::uint64_t end = records.empty() ? reading.end : fed_number_of(records.back()) + 1;
    Decoder decoder;
    std::vector<crdt::NumberedEvent> events;
    events.reserve(records.size());
    for (const FetchedRecord& record : records) {
        auto event = fetched_event(decoder, record, turn.out);
        if (event) events.push_back({fed_number_of(record), std::move(*event)});
    }
    const crdt::EventLog& log = context_.store.events();
    std::uint64_t ahead = log.end();
    for (auto& [name, share] : all_) {
        GroupFeed& feed = share.feed();
        if (feed.wanted() > end) ahead = std::min(ahead, *feed.wanted());
        if (feed.wanted() < reading.from) continue;  // it began again meanwhile, or reads elsewhere
        bool has_events = false;
        for (const auto& [number, event] : events)
            has_events = feed.look(number, event, turn.now.mesh_time()) || has_events;
        feed.looked_up_to(end);
        if (has_events) awake_[name] = &share;
    }
    if (asleep_from_ >= reading.from) asleep_from_ = std::max(asleep_from_, end);
    if (ahead < log.end()) {
        reading_ = {ahead, log.end()};
        fetch_for_feeds(log, ahead, turn.out);
    }
    return true;
}

std::optional<BootTime> GroupShares::next_deadline() const {
    std::optional<BootTime> next;
    for (const auto& [name, share] : awake_) next = earlier(next, share->next_deadline());
    return next;
}

}  // namespace starling::node
