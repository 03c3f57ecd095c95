#include "node/services/groups/group_service.hpp"

#include "base/fetch_tags.hpp"
#include "base/limits.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/latency.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/undecodable.hpp"
#include "node/kit/write_hook.hpp"
#include "node/policy/event_patterns.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/agreed_records.hpp"
#include "node/services/groups/records/dead_letters.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint64_t work_tags = work_tag(0, 0);
constexpr std::uint64_t finish_tags = first_tag(Fetcher::group_finishes);
constexpr std::uint32_t batch_max = 256;

std::uint64_t event_number_of(const FetchedRecord& record) {
    return load_u64(ByteView(record.key).first(crdt::number_bytes));
}

Error malformed_group(std::string message, std::string hint) {
    return {ErrorCode::invalid, "group_malformed", std::move(message), std::move(hint),
            Changed::no};
}

Failed of_other_group(const std::string& what, const std::string& own, const std::string& named) {
    return {Error{ErrorCode::conflict, "group_differs",
                  what + " belongs to the group " + own + ", not to " + named,
                  "name the group " + own, Changed::no}};
}

std::optional<Error> fault_in_types(const GroupOptions& options) {
    const std::string& type = options.type;
    const std::string& out = options.out;
    if (auto fault = fault_in_pattern(type)) return fault;
    if (!type.ends_with('*') && !crdt::is_key(type)) {
        return malformed_group("'" + type + "' is not a valid event type",
                               "name a type such as log.raw, or a pattern such as log.*");
    }
    if (out.empty()) return std::nullopt;
    if (out.find('*') != std::string::npos) {
        return malformed_group("out is the pattern '" + out + "', not an event type",
                               "name one type, without *");
    }
    if (!crdt::is_key(out) || out.starts_with(reserved_prefix)) {
        return malformed_group("out '" + out + "' is not a valid event type",
                               "name a type of 1 to 256 bytes that does not begin with starling/");
    }
    if (!fits(type, out)) return std::nullopt;
    return malformed_group("the group " + options.group + " would consume its own output: " + type +
                               " matches out " + out,
                           "choose an output type that " + type + " does not match");
}

std::optional<Error> fault_in(const GroupOptions& options) {
    if (auto fault = fault_in_types(options)) return fault;
    if (!is_group_name(options.group)) {
        return malformed_group("'" + options.group + "' is not a valid group name",
                               "use 1 to 200 bytes without slashes");
    }
    for (const auto& [name, count] :
         {std::pair("batch", options.batch), std::pair("slots", options.slots)}) {
        if (count >= 1 && count <= batch_max) continue;
        return malformed_group(name + (" is " + std::to_string(count)), "use 1 to 256");
    }
    for (const auto& [name, time] :
         {std::pair("limit", options.limit), std::pair("backoff", options.backoff),
          std::pair("grace", options.grace)}) {
        if (time >= Duration{}) continue;
        return malformed_group(name + std::string(" is negative"), "use zero or more");
    }
    if (options.agent.size() > limits::name_bytes) {
        return malformed_group(
            "the agent's name has " + std::to_string(options.agent.size()) + " bytes",
            "use at most 256");
    }
    if (fits_mailbox(options) && (options.ordered || !is_mail(options.type))) return std::nullopt;
    return malformed_group(
        "the options do not match the mailbox of the agent '" + options.agent + "'",
        "use starling::mailbox(agent), or a name that does not begin with mail:");
}

std::optional<std::uint64_t> number_in(std::string_view text) {
    std::uint64_t number = 0;
    const char* last = text.data() + text.size();
    const auto [end, error] = std::from_chars(text.data(), last, number);
    return error == std::errc() && end == last ? std::optional(number) : std::nullopt;
}

// The number in the id of a delivery or a consumer; nothing: it is not of this boot.
std::optional<std::uint64_t> work_in(const std::string& id, const std::string& begin) {
    return id.starts_with(begin) ? number_in(std::string_view(id).substr(begin.size()))
                                 : std::nullopt;
}

}  // namespace

GroupService::GroupService(const Cores& cores)
    : store_(cores.store),
      losses_(cores.records),
      lender_(cores, losses_),
      inheritance_(cores, losses_),
      context_{cores.store,     cores.gossip, cores.quorum,   cores.rules,       cores.calls,
               cores.decisions, cores.causes, cores.blobs,    cores.hooks,       cores.health,
               losses_,         inheritance_, cores.departed, cores.gossip.id(), cores.setup.boot},
      liveness_(cores.gossip, cores.quorum, cores.setup.boot),
      outputs_(cores.store),
      sets_(cores.store, cores.quorum),
      held_ids_(cores),
      changes_(context_, liveness_),
      keeper_(cores, losses_),
      mail_keeper_(cores),
      sweeper_(cores, keeper_),
      shares_(context_, liveness_) {
    cores.hooks.no_room_for_event = [this](std::string_view type) {
        return is_mail(type) ? mail_keeper_.refusal(type) : keeper_.refusal(type);
    };
    cores.hooks.pools.emplace_back([this] { return keeper_.use(); });
    cores.hooks.pools.emplace_back([this] { return mail_keeper_.use(); });
    cores.hooks.add_losses = [this](GroupInfo& group) {
        const auto found = losses_.all().find(group.group);
        if (found != losses_.all().end()) group.lost += count_of(found->second.losses);
    };
    cores.hooks.give_up_events = [this](std::span<const crdt::EventGap> gaps, const Turn& turn) {
        keeper_.record_unfound(gaps, turn);
    };
    cores.hooks.hold_id = [this](const auto& write, const Turn& turn) { hold_id(write, turn); };
    cores.hooks.events.push_back({reserved_prefix, check_own_type});
    cores.hooks.copies.push_back({group_prefix, [this](AgreedCopy& copy, const Turn& turn) {
                                      return sets_.operations_for(copy, turn);
                                  }});
    cores.hooks.changes.push_back(
        {group_prefix,
         [this](const crdt::Change& copy, const Turn& turn) { on_copy(copy, turn); }});
    cores.decisions.activity().list_presence_with([this](auto& all) { list_presence(all); });
    cores.decisions.activity().group_progress = [this] { return progress(); };
}

// A handler that opens a span of its own names another step as the cause, but stays in its trace.
void GroupService::hold_id(const crdt::IdentifiedWrite& write, const Turn& turn) {
    const Cause cause = cause_of_call(turn);
    if (cause.step == 0) return;
    std::vector<IdHolder> found;
    for (const Cause& handling : {cause, Cause{cause.trace, 0}}) {
        if (!found.empty()) break;
        for (const auto& [name, share] : shares_.awake())
            share->deliveries().find_handled(handling, found);
    }
    for (IdHolder& holder : found) held_ids_.hold(write, std::move(holder), turn);
}

std::vector<GroupProgress> GroupService::progress() const {
    std::vector<GroupProgress> all;
    for (const auto& [name, share] : shares_.all()) {
        if (auto each = share.progress()) all.push_back(std::move(*each));
    }
    return all;
}

void GroupService::list_presence(std::vector<AgentPresence>& all) const {
    for (const auto& [name, share] : shares_.all()) {
        for (const auto& [call, consumer] : share.deliveries().consumers()) {
            if (!consumer.has_ended)
                all.push_back({.agent = consumer.options.agent, .is_consumer = true});
        }
    }
}

// ------------------------------------------------------------------------------------- consumers

void GroupService::on(CallId call, const GroupServeAsk& ask, const Turn& turn) {
    if (const auto fault = fault_in(ask.options)) return turn.out.answer(call, Failed{*fault});
    shares_.join(call, ask);
}

void GroupService::on(CallId call, const GroupReportAsk& ask, const Turn& turn) {
    const WorkReport& report = ask.report;
    const std::uint64_t work = work_in(report.id, context_.id_prefix).value_or(0);
    const auto found = shares_.with_work(work);
    if (found == shares_.awake().end()) return turn.out.answer(call, Ok{WorkReported{false}});
    const auto& [name, share] = *found;
    if (report.group.empty() || report.group == name) {
        return share->deliveries().report(work, ask, call, turn);
    }
    turn.out.answer(call,
                    of_other_group("the delivery " + report.id, std::string(name), report.group));
}

void GroupService::on(CallId call, const GroupDrainAsk& ask, const Turn& turn) {
    const CallId consumer{work_in(ask.consumer, context_.id_prefix).value_or(0)};
    const std::string* name = shares_.group_of(consumer);
    if (name != nullptr && !ask.group.empty() && ask.group != *name) {
        return turn.out.answer(call,
                               of_other_group("the consumer " + ask.consumer, *name, ask.group));
    }
    if (GroupShare* share = name == nullptr ? nullptr : shares_.wake(*name)) share->drain(consumer);
    turn.out.answer(call, Ok{GroupChanged{}});
}

const std::string* GroupService::agent_of_delivery(const std::string& id) const {
    const std::uint64_t work = work_in(id, context_.id_prefix).value_or(0);
    const auto found = shares_.with_work(work);
    if (found == shares_.awake().end()) return nullptr;
    const GroupDeliveries& deliveries = found->second->deliveries();
    return &deliveries.consumers().at(deliveries.consumer_of(work)).options.agent;
}

const std::string* GroupService::agent_of_consumer(const std::string& id) const {
    const CallId consumer{work_in(id, context_.id_prefix).value_or(0)};
    for (const auto& [name, share] : shares_.all()) {
        const auto& consumers = share.deliveries().consumers();
        const auto found = consumers.find(consumer);
        if (found != consumers.end()) return &found->second.options.agent;
    }
    return nullptr;
}

void GroupService::on_call_ended(CallId call) {
    shares_.leave(call);
    std::erase_if(seeing_, [&](const Seeing& seeing) { return seeing.call == call; });
}

// --------------------------------------------------------------------------------------- changes

void GroupService::on(CallId call, const GroupResetAsk& ask, const Turn& turn) {
    constexpr std::uint64_t slack_ms = 1000;  // the caller read the clock separately
    if (ask.since_ms > wall_ms(turn.now.mesh_time()) + slack_ms) {
        return turn.out.answer(
            call, Failed{Error{ErrorCode::invalid, "group_malformed",
                               "cannot reset the group " + ask.group +
                                   " to a time in the future: it would skip all events until then",
                               "reset it to the start, or to a time in the past", Changed::no}});
    }
    changes_.begin({call, GroupChange::Action::reset, ask.group, ask.since_ms}, turn.now.boot_time);
}

void GroupService::on(CallId call, const GroupRemoveAsk& ask, const Turn& turn) {
    changes_.begin({call, GroupChange::Action::remove, ask.group}, turn.now.boot_time);
}

void GroupService::on(CallId call, const GroupRequeueAsk& ask, const Turn& turn) {
    changes_.begin({call, GroupChange::Action::requeue_all, ask.group}, turn.now.boot_time);
}

void GroupService::on(CallId call, const DeadEventAsk& ask, const Turn& turn) {
    const auto action = ask.requeue ? GroupChange::Action::requeue : GroupChange::Action::drop;
    find_event({call, action, ask.group}, ask.place, turn);
}

void GroupService::on(CallId call, const GroupFinishAsk& ask, const Turn& turn) {
    find_event({call, GroupChange::Action::finish, ask.group, 0, ask.type}, ask.place, turn);
}

void GroupService::find_event(GroupChange change, const std::string& place, const Turn& turn) {
    const auto number = number_in(place);
    if (!number || *number == 0) {
        return turn.out.answer(
            change.call,
            Failed{Error{ErrorCode::invalid, "invalid", "'" + place + "' is not a valid offset",
                         "pass the `place` of an event", Changed::no}});
    }
    const std::uint64_t tag = finish_tags | ++last_find_;
    finding_.emplace(tag, std::move(change));
    const Bytes key = crdt::key_of(*number - 1);
    turn.out.fetch(tag, Table::events, key, key);
}

void GroupService::take_found(std::uint64_t tag, std::span<const FetchedRecord> records,
                              const Turn& turn) {
    const auto found = finding_.extract(tag);
    if (!found) return take_sought(tag, records, turn);
    GroupChange& change = found.mapped();
    Decoder decoder;
    const auto event =
        records.empty() ? std::nullopt : fetched_event(decoder, records.front(), turn.out);
    if (!event) {
        return turn.out.answer(change.call,
                               Failed{Error{ErrorCode::not_found, "event_gone",
                                            "this node has no event at that offset",
                                            "list the events again on this node", Changed::no}});
    }
    change.event = {floor_at(event->dot), subject_of(detail::unpacked(event->contents))};
    change.spread = crdt::spread_in(event->contents);
    change.published_ms = event->time.ms();
    changes_.begin(std::move(change), turn.now.boot_time);
}

// ------------------------------------------------------------------------------ waits for groups

// The event is recent, so the search goes from the end of the log to its start, in growing windows.
void GroupService::seek(Seeing& seeing, Effects& out) {
    constexpr std::uint64_t window_min = 8;
    constexpr std::uint64_t window_max = 512;
    Seeing::Search& search = seeing.search;
    const crdt::EventLog& log = store_.events();
    if (search.tag == 0) search = {finish_tags | ++last_find_, log.end(), log.end(), log.end()};
    if (search.next >= search.end) {
        search.end = search.from;
        search.is_over = search.end <= log.first();
        if (search.is_over) return;
        const std::uint64_t window = std::clamp(log.end() - search.end, window_min, window_max);
        search.next = search.from = search.end - std::min(window, search.end - log.first());
    }
    out.fetch(search.tag, Table::events, crdt::key_of(search.next), crdt::key_of(search.end - 1));
}

void GroupService::take_sought(std::uint64_t tag, std::span<const FetchedRecord> records,
                               const Turn& turn) {
    const auto is_asker = [&](const Seeing& each) { return each.search.tag == tag; };
    const auto seeing = std::ranges::find_if(seeing_, is_asker);
    if (seeing == seeing_.end()) return;
    Seeing::Search& search = seeing->search;
    for (const FetchedRecord& record : records) {
        Decoder decoder;
        auto event = fetched_event(decoder, record, turn.out);
        if (auto twin = event ? crdt::twin_in(*event) : std::nullopt) event = twin->event;
        if (!event || floor_at(event->dot) != seeing->event.place) continue;
        seeing->published_ms = event->time.ms();
        search.is_over = true;
        break;
    }
    search.next = records.empty() ? search.end : event_number_of(records.back()) + 1;
    if (!search.is_over) seek(*seeing, turn.out);
    if (search.is_over && !look(*seeing, turn)) seeing_.erase(seeing);
}

// ---------------------------------------------------------------------------------- what is agreed

void GroupService::on_copy(const crdt::Change& copy, const Turn& turn) {
    const auto place = group_place(copy.key);
    if (!place) return;
    held_ids_.on_copy();
    keeper_.on_copy(place->group);
    if (place->slot && copy.type == crdt::Type::agreed && copy.after) {
        // The store may have a later one by now, with other outputs.
        const auto record = record_in<SlotRecord>(detail::unpacked(*copy.after));
        if (record) outputs_.take(*place, *record, turn);
    } else if (place->slot && copy.type == crdt::Type::agreed && copy.before) {
        const auto record = record_in<SlotRecord>(detail::unpacked(*copy.before));
        if (record) outputs_.forget(*place, *record, turn.out);
    }
    if (losses_.all().contains(place->group)) settle_losses(place->group, turn.out);
    if (GroupShare* share = shares_.wake(place->group)) share->on_copy(place->slot, turn);
}

void GroupService::settle_losses(const std::string& name, Effects& out) {
    const auto group = agreed_record<GroupRecord>(store_, group_key(name), out).first;
    if (!group) return;  // its replica is on its way
    std::map<std::uint32_t, SlotRecord> slots;
    const auto is_over = [&](const Loss& loss, std::uint64_t reset) {
        if (group->reset != reset) return group->reset > reset;
        const auto [slot, is_new] = slots.try_emplace(loss.slot);
        if (is_new) {
            slot->second =
                context_.departed.slot(slot_key(name, loss.slot), out).first.value_or(SlotRecord());
        }
        return group->is_removed() || unsettled(loss, slot->second, reset) == 0;
    };
    losses_.settle(name, is_over, out);
}

void GroupService::on_tick(const Turn& turn) {
    context_.departed.refresh(turn.out);
    context_.departed.list_removed_nodes(turn);
    outputs_.on_tick(turn);
    held_ids_.on_tick(turn);
    std::erase_if(seeing_, [&](Seeing& seeing) { return !look(seeing, turn); });
    const auto peers = [this] {
        std::set<NodeId> all;
        for (const auto& [name, share] : shares_.all()) share.add_peers(all);
        return all;
    };
    liveness_.on_tick(!shares_.all().empty(), peers, turn);
    changes_.on_tick(turn);
    inheritance_.on_tick(turn);
    shares_.on_tick(turn);
    sweeper_.on_tick(turn);
    keeper_.on_tick(turn);
    mail_keeper_.on_tick(turn);
    for (WriteAsk& gap : keeper_.take_gaps(turn.now.boot_time)) context_.calls.ask(std::move(gap));
}

// ------------------------------------------------------------------------------------------ events

void GroupService::on(const NodeId& from, const GroupLogGiven& given, const Turn& turn) {
    if (given.question == 0) {
        inheritance_.on(from, given, turn);
        return settle_losses(given.group, turn.out);
    }
    GroupShare* share = shares_.wake(given.group);
    const auto tag = share == nullptr ? std::nullopt : share->feed().on_given(from, given, turn);
    if (!tag) return;
    std::vector<FetchedRecord> records;
    // The event has no offset on this node, so it gets the one that no event has.
    if (!given.events.empty())
        records.push_back({crdt::key_of(UINT64_MAX), given.events.front().record});
    take_work(*tag, records, turn);
}

void GroupService::take_work(std::uint64_t tag, std::span<const FetchedRecord> records,
                             const Turn& turn) {
    const std::uint64_t work = (tag - work_tags) >> 8U;
    const auto place = static_cast<std::size_t>(tag & 0xffU);
    std::optional<CloudEvent> event;
    if (!records.empty()) {
        Decoder decoder;
        auto stored = fetched_event(decoder, records.front(), turn.out);
        if (auto twin = stored ? crdt::twin_in(*stored) : std::nullopt) stored = twin->event;
        if (stored)
            event = event_of(*stored, event_number_of(records.front()), turn.now.mesh_time());
    }
    const auto found = shares_.with_work(work);
    if (found == shares_.awake().end()) return;
    found->second->deliveries().on_event(work, place, std::move(event), turn);
}

bool GroupService::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                              const Turn& turn) {
    if (keeper_.on_fetched(tag, records, turn)) return true;
    if (mail_keeper_.on_fetched(tag, records, turn)) return true;
    if (sweeper_.on_fetched(tag, records, turn)) return true;
    if (changes_.on_fetched(tag, records, turn)) return true;
    if (shares_.on_fetched(tag, records, turn)) return true;
    if (lender_.on_fetched(tag, records, turn)) return true;
    if (fetcher_of(tag) == Fetcher::group_finishes) {
        take_found(tag, records, turn);
    } else if (fetcher_of(tag) == Fetcher::group_deliveries) {
        take_work(tag, records, turn);
    } else {
        return false;
    }
    return true;
}

void GroupService::measure(Metrics& metrics) const {
    keeper_.measure(metrics);
    mail_keeper_.measure(metrics);
    for (const auto& [name, share] : shares_.all()) {
        const auto& counts = share.deliveries().ack_counts();
        if (!counts.empty())
            metrics.histograms.push_back(histogram_of("group_ack/" + name, counts));
    }
}

std::optional<BootTime> GroupService::next_deadline() const {
    std::optional<BootTime> next = earlier(outputs_.next_deadline(), changes_.next_deadline());
    next = earlier(earlier(next, liveness_.next_deadline()), mail_keeper_.next_deadline());
    next = earlier(earlier(next, held_ids_.next_deadline()), keeper_.next_deadline());
    for (const Seeing& seeing : seeing_) next = earlier(next, seeing.until);
    return earlier(earlier(next, inheritance_.next_deadline()), shares_.next_deadline());
}

STARLING_REGISTER_SERVICE(GroupService)

}  // namespace starling::node
