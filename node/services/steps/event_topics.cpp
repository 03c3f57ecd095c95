#include "node/services/steps/event_topics.hpp"

#include "base/fetch_tags.hpp"
#include "base/hash.hpp"
#include "base/value_codec.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/undecodable.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/events/event_values.hpp"

#include <algorithm>
#include <set>

namespace starling::node {
namespace {

constexpr std::uint64_t topic_index_tag = first_tag(Fetcher::event_topics);
constexpr std::size_t topic_searches_read = 64;
constexpr std::size_t topic_tags_in_chunk = 4096;
constexpr std::uint64_t topic_gap_max = 64;  // a longer gap in the numbers begins another chunk
constexpr std::uint64_t topic_clock_skew_ms = 60'000;

constexpr unsigned tag_type_shift = 52;
constexpr std::uint64_t tag_types_max = 4095;  // further types share the last number; 0 is no event
constexpr std::uint64_t tag_type_bits = tag_types_max << tag_type_shift;
constexpr std::uint64_t tag_identity_bits = 0xffff'ffffULL;
constexpr std::uint64_t tag_subject_bits = ~(tag_type_bits | tag_identity_bits);

std::uint64_t subject_bits_of(std::string_view subject) {
    return auction::topic_of_event({}, subject) & tag_subject_bits;
}

std::uint64_t identity_of_event(const crdt::Dot& dot) {
    return short_hash(dot.origin.node.view(), dot.origin.boot.value << 40U ^ dot.counter);
}

std::uint64_t identity_of_twins(const Value& type, const Value& attributes, const Value& id) {
    const Bytes names = value_bytes(Value::List{type, attributes["source"], id});
    return Hasher("starling/v1/event-twins").add(ByteView(names)).finish64();
}

bool is_taken(const auction::Wait& wait, std::uint64_t identity) {
    for (ByteView rest = wait.taken; rest.size() >= 8; rest = rest.subspan(8)) {
        if (load_u64(rest.first<8>()) == identity) return true;
    }
    return false;
}

std::uint64_t number_in_log(const FetchedRecord& record) {
    return load_u64(ByteView(record.key).first(crdt::number_bytes));
}

}  // namespace

std::uint64_t twins_identity(const auction::LogEntry& entry) {
    const Value details = detail::unpacked(entry.details);
    return identity_of_twins(details["type"], details["attributes"], details["id"]);
}

void EventTopics::find(auction::Wait wait, std::uint64_t latest_ms, Then then) {
    const crdt::EventLog& log = store_.events();
    const std::uint64_t first =
        log.number_at(wait.since_ms - std::min(wait.since_ms, topic_clock_skew_ms));
    is_used_ = true;
    queued_.push_back({std::move(wait), latest_ms, std::move(then), log.end(), first});
}

// -------------------------------------------------------------------------------------- the index

bool EventTopics::Chunk::may_have(Tag wanted, Tag mask) const {
    if (topics.empty()) return true;
    const auto first = std::ranges::lower_bound(topics, static_cast<std::uint32_t>(wanted >> 32U));
    return first != topics.end() && (Tag{*first} << 32U & mask) == wanted;
}

void EventTopics::append(std::uint64_t number, Tag tag) {
    if (chunks_.empty()) chunks_[number];
    auto& [start, last] = *chunks_.rbegin();
    if (last.tags.size() >= topic_tags_in_chunk ||
        number > start + last.tags.size() + topic_gap_max) {
        std::set<std::uint32_t> topics;
        for (const Tag each : last.tags) topics.insert(static_cast<std::uint32_t>(each >> 32U));
        last.topics.assign(topics.begin(), topics.end());
        last.tags.shrink_to_fit();
        chunks_[number];
    }
    auto& [first, chunk] = *chunks_.rbegin();
    chunk.tags.resize(number - first);
    chunk.tags.push_back(tag);
}

void EventTopics::index(std::span<const FetchedRecord> records, Effects& out) {
    indexed_end_ = records.empty() ? *indexing_ : number_in_log(records.back()) + 1;
    indexing_.reset();
    for (const FetchedRecord& record : records) {
        const auto event = fetched_event(decoder_, record, out);
        if (!event) continue;
        const Value contents = detail::unpacked(event->contents);
        const auto* named = contents["subject"].as<std::string>();
        const std::string_view subject = named == nullptr ? std::string_view() : *named;
        if (types_.size() + 1 < tag_types_max) {
            types_.try_emplace(event->type, (types_.size() + 1) << tag_type_shift);
        }
        const auto type = types_.find(event->type);
        append(number_in_log(record), (type == types_.end() ? tag_type_bits : type->second) |
                                          subject_bits_of(subject) |
                                          (identity_of_event(event->dot) & tag_identity_bits));
        news_.push_back(auction::topic_of_event(event->type, {}));
        if (!subject.empty()) news_.push_back(auction::topic_of_event(event->type, subject));
    }
    const std::uint64_t first = store_.events().first();
    while (chunks_.size() > 1 && std::next(chunks_.begin())->first <= first)
        chunks_.erase(chunks_.begin());
}

// --------------------------------------------------------------------------------------- searches

std::optional<std::uint64_t> EventTopics::next_candidate(const Search& search) const {
    const auction::Wait& wait = search.wait;
    const Tag mask = wait.subject.empty() ? tag_type_bits : ~tag_identity_bits;
    std::vector<Tag> wanted;
    for (const std::string& name : wait.types) {
        const auto type = types_.find(name);
        const Tag number = type == types_.end() ? tag_type_bits : type->second;
        wanted.push_back((number | subject_bits_of(wait.subject)) & mask);
    }
    std::vector<Tag> taken;
    for (ByteView rest = wait.taken; rest.size() >= 8; rest = rest.subspan(8)) {
        taken.push_back(load_u64(rest.first<8>()) & tag_identity_bits);
    }
    std::ranges::sort(taken);
    const std::uint64_t from = std::max(search.next, store_.events().first());
    for (const auto& [first, chunk] : chunks_) {
        const Chunk& here = chunk;
        if (std::ranges::none_of(wanted, [&](Tag each) { return here.may_have(each, mask); }))
            continue;
        const std::vector<Tag>& tags = chunk.tags;
        for (std::uint64_t at = from - std::min(from, first); at < tags.size(); ++at) {
            if (std::ranges::find(wanted, tags[at] & mask) == wanted.end()) continue;
            if (!std::ranges::binary_search(taken, tags[at] & tag_identity_bits)) return first + at;
        }
    }
    return std::nullopt;
}

void EventTopics::go_on(Search search, const Turn& turn) {
    const auto candidate = next_candidate(search);
    if (!candidate) return search.then(std::nullopt, turn);
    search.next = *candidate + 1;
    const std::uint64_t tag = topic_index_tag | ++last_read_;
    reading_.emplace(tag, std::move(search));
    turn.out.fetch(tag, Table::events, crdt::key_of(*candidate), crdt::key_of(*candidate));
}

// No handler gets an event that breaks its contract.
std::optional<EventTopics::Found> EventTopics::tested(const Search& search,
                                                      const FetchedRecord& record,
                                                      const Turn& turn) {
    const auto stored = fetched_event(decoder_, record, turn.out);
    if (!stored) return std::nullopt;
    const auction::Wait& wait = search.wait;
    CloudEvent event = event_of(*stored, number_in_log(record), turn.now.wall);
    const bool fits = std::ranges::find(wait.types, event.type) != wait.types.end() &&
                      (wait.subject.empty() || wait.subject == event.subject) &&
                      event.published_ms >= wait.since_ms && event.published_ms <= search.latest_ms;
    if (!fits || rules_.fault_in(Governed::events, event.type, event.data)) return std::nullopt;
    if (is_taken(wait, identity_of_twins(event.type, event.attributes, event.id)))
        return std::nullopt;
    return Found{std::move(event), identity_of_event(stored->dot)};
}

bool EventTopics::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                             const Turn& turn) {
    if (tag == topic_index_tag) {
        index(records, turn.out);
        return true;
    }
    auto read = reading_.extract(tag);
    if (!read) return false;
    auto found = records.empty() ? std::nullopt : tested(read.mapped(), records.front(), turn);
    if (found) {
        read.mapped().then(std::move(found), turn);
    } else {
        go_on(std::move(read.mapped()), turn);
    }
    return true;
}

bool EventTopics::is_due() const {
    const bool can_search = !queued_.empty() && queued_.front().end <= indexed_end_ &&
                            reading_.size() < topic_searches_read;
    return can_search || (is_used_ && !indexing_ && indexed_end_ < store_.events().end());
}

void EventTopics::on_tick(const Turn& turn) {
    const crdt::EventLog& log = store_.events();
    if (is_used_ && !indexing_ && indexed_end_ < log.end()) {
        indexing_ = log.end();
        const std::uint64_t first = std::min(std::max(indexed_end_, log.first()), log.end() - 1);
        turn.out.fetch(topic_index_tag, Table::events, crdt::key_of(first),
                       crdt::key_of(log.end() - 1));
    }
    for (std::size_t begun = 0; begun < topic_searches_read && is_due(); ++begun) {
        Search search = std::move(queued_.front());
        queued_.pop_front();
        go_on(std::move(search), turn);
    }
}

}  // namespace starling::node
