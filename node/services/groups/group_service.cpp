#include "node/services/groups/group_service.hpp"

#include "base/limits.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/policy/event_patterns.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/agreed_records.hpp"
#include "node/services/groups/mail.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint64_t calls_of_groups = 1ULL << 60U;  // from here on no program makes any
constexpr std::uint64_t group_calls = 1ULL << 61U;
constexpr std::uint64_t work_tags = work_tag(0, 0);
constexpr std::uint64_t feed_tag = static_cast<std::uint64_t>(Table::event_times) << 56U;
constexpr std::uint64_t finish_tags = static_cast<std::uint64_t>(Table::event_volumes) << 56U;
constexpr std::uint32_t batch_max = 256;

std::uint64_t event_number_of(const FetchedRecord& record) {
    return load_u64(ByteView(record.key).first(crdt::number_bytes));
}

std::optional<Error> fault_in(const GroupOptions& options) {
    const std::string_view type = options.type;
    if (auto fault = fault_in_pattern(type)) return fault;
    if (options.out.find('*') != std::string::npos) {
        return Error{ErrorCode::invalid, "group_malformed",
                     "out is the pattern '" + options.out + "', not an event type",
                     "name one type, without *", Changed::no};
    }
    const bool is_pattern = type == "*" || (type.ends_with('*') && type.size() > 1);
    const bool fine = is_group_name(options.group) && (is_pattern || crdt::is_key(type)) &&
                      options.batch >= 1 && options.batch <= batch_max && options.slots >= 1 &&
                      options.slots <= batch_max && options.limit > Duration{} &&
                      options.agent.size() <= limits::name_bytes &&
                      (options.out.empty() || crdt::is_key(options.out)) &&
                      !options.out.starts_with(reserved_prefix) && fits_mailbox(options);
    if (fine) return std::nullopt;
    return Error{ErrorCode::invalid, "group_malformed",
                 "a group has a name of 1 to 200 bytes without slashes, a type of events, and "
                 "batches and slots of 1 to 256",
                 "", Changed::no};
}

WriteAsk ask_for(GroupWrite write, std::uint32_t copies) {
    WriteStep step = WriteStep::set(std::move(write.key), std::move(write.record));
    step.if_version = std::move(write.version);
    WriteAsk ask{{std::move(step)}};
    ask.options.copies = copies;
    return ask;
}

std::optional<std::uint64_t> number_in(std::string_view text) {
    std::uint64_t number = 0;
    const char* last = text.data() + text.size();
    const auto [end, error] = std::from_chars(text.data(), last, number);
    return error == std::errc() && end == last ? std::optional(number) : std::nullopt;
}

// The number of a work of this boot; nothing: it is of another one.
std::optional<std::uint64_t> work_in(const std::string& id, Boot boot) {
    const std::string begin = std::to_string(boot.value) + ".";
    return id.starts_with(begin) ? number_in(std::string_view(id).substr(begin.size()))
                                 : std::nullopt;
}

}  // namespace

void GroupService::on(CallId call, const GroupServeAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in(ask.options)) return turn.out.answer(call, Failed{*fault});
    const std::string& name = ask.options.group;
    shares_.try_emplace(name, around_, name).first->second.join(call, ask.options);
}

void GroupService::on(CallId call, const GroupReportAsk& ask, const Turn& turn) {
    if (const auto work = work_in(ask.report.id, around_.boot)) {
        for (auto& [name, share] : shares_) {
            if (share.report(*work, ask.report, call, turn)) return;
        }
    }
    turn.out.answer(call, Ok{WorkReported{false}});
}

void GroupService::on(CallId call, const GroupFinishAsk& ask, const Turn& turn) {
    const auto place = number_in(ask.place);
    if (!place || *place == 0) {
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "invalid",
                               "'" + ask.place + "' is no place of an event", "", Changed::no}});
    }
    const std::uint64_t tag = finish_tags | ++last_write_;
    finishing_[tag] = {call, ask};
    const Bytes key = crdt::key_of(*place - 1);
    turn.out.fetch(tag, Table::events, key, key);
}

void GroupService::on(CallId call, const GroupSeenAsk& ask, const Turn& turn) {
    await(call, ask, std::nullopt, turn);
}

void GroupService::await(CallId call, const GroupSeenAsk& ask, std::optional<Written> written,
                         const Turn& turn) {
    const auto version = detail::version_of(ask.version);
    if (!version) {
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "invalid", "'" + ask.version + "' is no version",
                               "", Changed::no}});
    }
    const crdt::Dot dot{{version->node, version->boot}, version->counter};
    Seeing seeing{call,
                  floor_at(dot),
                  slot_of(ask.contents),
                  ask.groups,
                  turn.now.boot_time + ask.within,
                  std::move(written)};
    if (look(seeing, turn)) seeing_.push_back(std::move(seeing));
}

bool GroupService::look(Seeing& seeing, const Turn& turn) {
    std::erase_if(seeing.groups, [&](const std::string& group) {
        const auto record =
            agreed_record<SlotRecord>(store_, slot_key(group, seeing.slot), turn.out).first;
        return record && record->checkpoint.has(seeing.place, UINT64_MAX);
    });
    if (!seeing.groups.empty() && turn.now.boot_time < seeing.until) return true;
    if (!seeing.written) {
        turn.out.answer(seeing.call, Ok{GroupsUnseen{seeing.groups}});
    } else if (seeing.groups.empty()) {
        turn.out.answer(seeing.call, Ok{*seeing.written});
    } else {
        turn.out.answer(seeing.call, Failed{not_seen(seeing.written->version, seeing.groups)});
    }
    return false;
}

void GroupService::take_finished(std::uint64_t tag, std::span<const FetchedRecord> records,
                                 const Turn& turn) {
    const auto found = finishing_.extract(tag);
    if (!found) return;
    const auto& [call, ask] = found.mapped();
    Decoder decoder;
    const auto event =
        records.empty() ? std::nullopt : decoded<crdt::StoredEvent>(decoder, records.front().value);
    if (event) return changes_.begin(call, ask, *event);
    turn.out.answer(call, Failed{Error{ErrorCode::not_found, "event_gone",
                                       "this event is kept no longer", "", Changed::no}});
}

void GroupService::on_call_ended(CallId call) {
    for (auto& [name, share] : shares_) share.leave(call);
    std::erase_if(seeing_, [&](const Seeing& seeing) { return seeing.call == call; });
}

// ---------------------------------------------------------------------------------- what is agreed

void GroupService::on_copy(const crdt::Change& copy, const Turn& turn) {
    const auto place = group_place(copy.key);
    if (!place) return;
    if (place->slot && copy.type == crdt::Type::agreed && copy.after) {
        // The store may have a later one by now, with other outputs.
        const auto record = record_in<SlotRecord>(detail::unpacked(*copy.after));
        if (record) outputs_.take(*place, *record, turn);
    }
    const auto share = shares_.find(place->group);
    if (share != shares_.end()) share->second.on_copy(place->slot, turn);
}

std::vector<std::pair<CallId, WriteAsk>> GroupService::act(const Turn& turn) {
    outputs_.on_tick(turn);
    std::erase_if(seeing_, [&](Seeing& seeing) { return !look(seeing, turn); });
    std::vector<std::pair<CallId, WriteAsk>> writes;
    const std::uint32_t copies = gossip_.present_count() > 1 ? 2 : 1;
    for (auto& [call, write] : changes_.act(last_write_, turn)) {
        writes.emplace_back(call, ask_for(std::move(write), copies));
    }
    for (auto share = shares_.begin(); share != shares_.end();) {
        for (GroupWrite& write : share->second.act(last_work_, turn)) {
            const CallId call{group_calls | ++last_write_};
            writing_[call] = {share->first, write.slot};
            writes.emplace_back(call, ask_for(std::move(write), copies));
        }
        for (auto& [agent, receipt] : share->second.take_deliveries()) {
            WriteAsk ask{{std::move(receipt)}};
            ask.options.agent = agent;
            writes.emplace_back(CallId{group_calls | ++last_write_}, std::move(ask));
        }
        share = share->second.is_over() ? shares_.erase(share) : std::next(share);
    }
    keeper_.on_tick(turn);
    for (WriteAsk& gap : keeper_.take_gaps(turn.now.boot_time)) {
        writes.emplace_back(CallId{group_calls | ++last_write_}, std::move(gap));
    }
    read_on(turn);
    return writes;
}

bool GroupService::on_answer(CallId call, ByteView body, BootTime now) {
    if (call.value < calls_of_groups) return false;
    Decoder decoder;
    const auto written = answer_from<Written>(decoder, body);
    if (changes_.on_written(call, written)) return true;
    const auto found = writing_.find(call);
    if (found == writing_.end()) return true;  // a receipt
    const Writing writing = std::move(found->second);
    writing_.erase(found);
    const auto share = shares_.find(writing.group);
    if (share != shares_.end()) {
        share->second.on_written(writing.slot, written.has_value(), now);
    }
    return true;
}

// ------------------------------------------------------------------------------------------ events

// For all groups at once, from where the last of them is.
void GroupService::read_on(const Turn& turn) {
    if (reading_) return;
    const crdt::EventLog& log = store_.events();
    std::uint64_t from = log.end();
    for (const auto& [name, share] : shares_) from = std::min(from, share.wanted().value_or(from));
    if (from == log.end()) return;
    reading_ = {from, log.end()};
    turn.out.fetch(feed_tag, Table::events, crdt::key_of(std::max(from, log.first())),
                   crdt::key_of(log.end() - 1));
}

void GroupService::take_events(std::span<const FetchedRecord> records, WallTime now) {
    const Reading reading = *std::exchange(reading_, std::nullopt);
    const std::uint64_t end = records.empty() ? reading.end : event_number_of(records.back()) + 1;
    std::vector<GroupShare*> readers;  // one that began again meanwhile reads on from there
    for (auto& [name, share] : shares_) {
        if (share.wanted() && *share.wanted() >= reading.from) readers.push_back(&share);
    }
    Decoder decoder;
    for (const FetchedRecord& record : records) {
        const auto event = decoded<crdt::StoredEvent>(decoder, record.value);
        if (!event) continue;
        for (GroupShare* share : readers) {
            share->look(event_number_of(record), *event, now);
        }
    }
    for (GroupShare* share : readers) share->looked_up_to(end);
}

void GroupService::take_work(std::uint64_t tag, std::span<const FetchedRecord> records,
                             const Turn& turn) {
    const std::uint64_t work = (tag - work_tags) >> 8U;
    const auto place = static_cast<std::size_t>(tag & 0xffU);
    std::optional<CloudEvent> event;
    if (!records.empty()) {
        Decoder decoder;
        const auto stored = decoded<crdt::StoredEvent>(decoder, records.front().value);
        if (stored) event = event_of(*stored, event_number_of(records.front()), turn.now.wall);
    }
    for (auto& [name, share] : shares_) {
        if (share.has_work(work)) return share.on_event(work, place, std::move(event), turn);
    }
}

bool GroupService::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                              const Turn& turn) {
    if (keeper_.on_fetched(tag, records, turn)) return true;
    if (tag == feed_tag) {
        take_events(records, turn.now.wall);
    } else if (tag >> 56U == finish_tags >> 56U) {
        take_finished(tag, records, turn);
    } else if (tag >> 56U == work_tags >> 56U) {
        take_work(tag, records, turn);
    } else {
        return false;
    }
    return true;
}

void GroupService::measure(Metrics& metrics) const {
    for (const auto& [name, share] : shares_) {
        if (share.ack_counts().empty()) continue;
        metrics.histograms.push_back(histogram_of("group_ack/" + name, share.ack_counts()));
    }
}

std::optional<BootTime> GroupService::next_deadline() const {
    if (changes_.is_due()) return BootTime{};  // at once
    std::optional<BootTime> next = outputs_.next_deadline();
    for (const Seeing& seeing : seeing_) next = earlier(next, seeing.until);
    for (const auto& [name, share] : shares_) next = earlier(next, share.next_deadline());
    return next;
}

}  // namespace starling::node
