#include "auction/steps/step_log.hpp"

#include "auction/messages/encoding.hpp"
#include "base/blob_ref.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"

#include <algorithm>
#include <charconv>
#include <tuple>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::size_t log_entry_overhead = 64;
constexpr std::uint64_t question_topic_key = 1;
constexpr std::uint64_t event_topic_key = 2;
constexpr std::size_t log_head_bytes_max =
    limits::saved_in_head + limits::waits_in_head_bytes + spending_bytes_max + 3072;

std::uint32_t take_count(Reader& in) {
    return static_cast<std::uint32_t>(in.uint(UINT32_MAX - 1));
}

}  // namespace

std::size_t LogEntry::inline_bytes() const {
    return log_entry_overhead + name.size() + value.size() + details.size();
}

std::size_t LogEntry::whole_bytes() const {
    return inline_bytes() + referenced_bytes(value);
}

LogEntry LoggedChoices::entry(std::uint64_t now_ms) const {
    return {.name = {}, .details = encoded(*this), .recorded_ms = now_ms};
}

// ------------------------------------------------------------------------------------------ waits

std::uint64_t topic_of_task(const TaskId& task) {
    return task.prefix();
}

std::uint64_t topic_of_question(std::string_view id) {
    return short_hash(starling::view_of(id), question_topic_key);
}

std::uint64_t topic_of_event(std::string_view type, std::string_view subject) {
    return short_hash(starling::view_of(subject),
                      short_hash(starling::view_of(type), event_topic_key));
}

std::string_view name_of(Owned owned) {
    constexpr auto names =
        std::to_array<std::string_view>({"", "lock", "reservation", "vote", "order"});
    return names.at(static_cast<std::size_t>(owned));
}

std::vector<std::uint64_t> Wait::topics() const {
    if (owned != Owned::nothing) return {topic_of_question(id)};
    if (kind == TaskStepKind::human) return {topic_of_question(subject)};
    if (!task.is_zero() && !has_failed) return {topic_of_task(task)};
    std::vector<std::uint64_t> all;
    for (const std::string& type : types) all.push_back(topic_of_event(type, subject));
    return all;
}

void Wait::encode(Writer& out) const {
    write_all_but(owned == Owned::nothing ? 2U : 0U, out, name, kind, until_ms, task, subject,
                  types, since_ms, taken, outcome, has_failed, owned, id);
}

bool Wait::decode(Reader& in, Wait& wait) {
    wait.name = take_text(in, limits::name_bytes);
    read_fields(in, wait.kind, wait.until_ms, wait.task);
    wait.subject = take_text(in, limits::name_bytes);
    read_fields(in, wait.types, wait.since_ms, wait.taken, wait.outcome, wait.has_failed);
    read_with_later(2, in, wait.owned, wait.id);
    if (wait.types.size() > wait_types_max) in.fail();
    return in.ok();
}

void add_shown(std::vector<Wait>& shown, std::span<const Wait> waits) {
    for (const Wait& wait : waits) {
        if (shown.size() == limits::waits_shown) return;
        if (wait.has_failed) continue;
        shown.push_back(
            {wait.name, wait.kind, wait.until_ms, wait.task, wait.subject, {}, wait.since_ms});
        shown.back().owned = wait.owned;
    }
}

std::vector<Wait> preconditions_of(const TaskSpec& spec) {
    std::vector<Wait> waits;
    for (const Predecessor& each : spec.after) {
        waits.push_back({.name = {}, .kind = TaskStepKind::dependency, .task = each.task});
    }
    if (spec.at_ms != 0) waits.push_back({"at", TaskStepKind::sleep, spec.at_ms});
    return waits;
}

Wait wait_for_order(const std::string& key, const OrderedLife& waiter, std::uint64_t now_ms) {
    return {.name = "order",
            .kind = TaskStepKind::owned,
            .subject = key,
            .since_ms = now_ms,
            .outcome = encoded(waiter),
            .owned = Owned::order,
            .id = "order-" + waiter.task.hex() + '-' + std::to_string(waiter.life)};
}

// --------------------------------------------------------------------------------------- the head

bool LogHead::outranks(const LogHead* other) const {
    if (other == nullptr) return true;
    return STARLING_MUTANT(483, std::tie(epoch, version) > std::tie(other->epoch, other->version),
                           std::tie(version, epoch) > std::tie(other->version, other->epoch));
}

Bytes LogHead::append(const LogEntries& entries) {
    Bytes segment = encoded(Segment{hash, entries});
    previous = std::exchange(hash, hash_of_segment(segment));
    has_only_choices =
        (segments == 0 || has_only_choices) && std::ranges::all_of(entries, &LogEntry::is_choices);
    ++segments;
    for (const LogEntry& entry : entries) {
        bytes += entry.whole_bytes();
        has_questions = has_questions || entry.kind == TaskStepKind::human;
        // The reader of a tree finds the subtasks and questions in the log.
        has_output = has_output || entry.is_output() || entry.kind == TaskStepKind::subtask ||
                     entry.kind == TaskStepKind::human;
        if (entry.is_opening || entry.is_choices()) continue;
        ++steps;
        progress = epoch;
    }
    return segment;
}

void LogHead::encode(Writer& out) const {
    const unsigned unset = has_only_choices ? 1U : 2U;
    const unsigned unowned = !stopped_by.empty() ? 1U : 2U + (has_output ? 0U : unset);
    const unsigned unspent = 1U + (ownership == Ownership{} ? unowned : 0U);
    const unsigned omitted = spending.empty() ? unspent : 0U;
    write_all_but(omitted, out, epoch, version, segments, hash, previous, steps, bytes, saved,
                  waits, position, written_ms, progress, suspensions, wakeups, rejections,
                  has_started, has_questions, has_only_choices, has_output, stopped_by, ownership,
                  spending);
}

bool LogHead::decode(Reader& in, LogHead& head) {
    take(in, head.epoch);
    head.version = take_count(in);
    head.segments = take_count(in);
    read_fields(in, head.hash, head.previous, head.steps, head.bytes, head.saved);
    take_list(in, head.waits, limits::page_items);
    head.position = take_bytes(in, limits::position_bytes);
    head.written_ms = in.uint();
    take(in, head.progress);
    read_fields(in, head.suspensions, head.wakeups, head.rejections, head.has_started,
                head.has_questions);
    if (in.remaining() > 0) read_field(in, head.has_only_choices);
    if (in.remaining() > 0) read_field(in, head.has_output);
    if (in.remaining() > 0) read_field(in, head.stopped_by);
    if (in.remaining() > 0) read_field(in, head.ownership);
    if (in.remaining() > 0) read_field(in, head.spending);
    if (!head.spending.empty() && encoded(head.spending).size() > spending_bytes_max) in.fail();
    if (head.stopped_by.size() > stopping_builds_max) in.fail();
    // A head is sent on in other frames, which must have room for it.
    const bool may_be_long = !head.waits.empty() || head.saved.size() > limits::saved_in_head;
    if (may_be_long && encoded(head).size() > log_head_bytes_max) in.fail();
    return in.ok();
}

HeadPtr remains_of(const HeadPtr& head) {
    if (head == nullptr || head->spending.empty()) return nullptr;
    return std::make_shared<const LogHead>(
        LogHead{.epoch = head->epoch, .version = head->version, .spending = head->spending});
}

void put_head(Writer& out, const HeadPtr& head) {
    if (head == nullptr) return out.nil();
    head->encode(out);
}

HeadPtr take_head(Reader& in) {
    std::optional<LogHead> head;
    take_optional(in, head);
    return head ? std::make_shared<const LogHead>(std::move(*head)) : nullptr;
}

bool is_same_version(const HeadPtr& a, const HeadPtr& b) {
    if (a == nullptr || b == nullptr) return a == b;
    return a->epoch.life() == b->epoch.life() && a->version == b->version && a->hash == b->hash &&
           a->saved == b->saved && a->waits == b->waits;
}

// --------------------------------------------------------------------------------------- segments

bool SegmentRoom::takes(const LogEntry& entry) {
    const std::size_t bytes = bytes_ + entry.inline_bytes();
    if (entries_ > 0 && (bytes > segment_bytes_max || entries_ == limits::page_items)) return false;
    ++entries_;
    bytes_ = bytes;
    return true;
}

std::uint64_t hash_of_segment(ByteView segment) {
    return Hasher("starling/v1/task-segment").add(segment).finish64();
}

LogEntries entries_in(std::span<const Bytes> segments) {
    Decoder decoder;
    LogEntries all;
    for (const Bytes& bytes : segments) {
        auto segment = decoded<Segment>(decoder, bytes);
        if (!segment) continue;
        for (LogEntry& entry : segment->entries) all.push_back(std::move(entry));
    }
    return all;
}

std::array<std::uint8_t, TaskId::size + 8> segment_key(const TaskId& task, std::uint32_t number) {
    std::array<std::uint8_t, TaskId::size + 8> key{};
    std::ranges::copy(task.bytes, key.begin());
    store_u64(std::span(key).last<8>(), number);
    return key;
}

// --------------------------------------------------------------------------------------- subtasks

std::string subtask_key(const Parent& parent, std::string_view suffix) {
    return std::string(subtask_prefix) + parent.task.hex() + '/' + std::to_string(parent.life) +
           '/' + std::string(suffix);
}

std::optional<Parent> parent_in(std::string_view key) {
    constexpr std::size_t digits = 2 * TaskId::size;
    if (!key.starts_with(subtask_prefix)) return std::nullopt;
    key.remove_prefix(subtask_prefix.size());
    if (key.size() <= digits + 1) return std::nullopt;
    const auto task = TaskId::from_hex(key.substr(0, digits));
    key.remove_prefix(digits + 1);
    std::uint32_t life = 0;
    const auto read = std::from_chars(key.data(), key.data() + key.size(), life);
    if (!task || read.ec != std::errc{}) return std::nullopt;
    return Parent{*task, life};
}

}  // namespace starling::auction
