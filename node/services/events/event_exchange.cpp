#include "node/services/events/event_exchange.hpp"

#include "base/fetch_tags.hpp"
#include "base/mutant.hpp"
#include "node/kit/far_members.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/undecodable.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

constexpr std::uint64_t exchange_tag = first_tag(Fetcher::event_exchange);

void write_place(Writer& out, const crdt::Dot& dot) {
    out.ordinal(dot.origin.boot);
    out.uint(dot.counter);
}

crdt::Dot read_place(Reader& in, const NodeId& node) {
    const auto boot = in.ordinal<Boot>();
    return {{node, boot}, in.uint(crdt::counter_max)};
}

}  // namespace

void EventsWanted::encode(Writer& out) const {
    out.list(3);
    out.uint(question);
    out.uint(from);
    out.list(gaps.size());
    for (const crdt::EventGap& gap : gaps) {
        out.list(5);
        out.id(gap.first.origin.node);
        write_place(out, gap.first);
        write_place(out, gap.last);
    }
}

bool EventsWanted::decode(Reader& in, EventsWanted& out) {
    out.question = in.uint();
    out.from = in.uint();
    Reader gaps = in.list(limits::event_gaps_asked);
    while (gaps.remaining() > 0) {
        Reader gap = gaps.list(5);
        const auto node = gap.id<NodeId>();
        const crdt::Dot first = read_place(gap, node);
        out.gaps.push_back({first, read_place(gap, node)});
    }
    return in.ok();
}

void EventsGiven::encode(Writer& out) const {
    if (boot == Boot{} && whole.empty()) {
        return write_fields(out, question, next, is_last, has_gaps, events);
    }
    write_fields(out, question, next, is_last, has_gaps, events, whole, boot);
}

bool EventsGiven::decode(Reader& in, EventsGiven& out) {
    read_fields(in, out.question, out.next, out.is_last, out.has_gaps, out.events);
    if (in.remaining() > 0) out.whole = copy_of(in.bytes(limits::event_gaps_asked));
    if (in.remaining() > 0) out.boot = in.ordinal<Boot>();
    return in.ok();
}

// I3. A gap stays open until its last page, so an earlier process may have stored a part of it.
EventExchange::EventExchange(const Cores& cores)
    : store_(cores.store),
      gossip_(cores.gossip),
      hooks_(cores.hooks),
      boot_(cores.setup.boot),
      question_(boot_.value << 20U) {
    if (store_.event_gaps().empty()) return;
    Decoder decoder;
    cores.records.scan(Table::events, [&](ByteView /*key*/, ByteView record) {
        const auto event = decoded<crdt::StoredEvent>(decoder, record);
        if (event && store_.event_gaps().has(event->dot)) came_.insert(event->dot);
    });
}

EventsGiven EventExchange::answer_to(const EventsWanted& wanted, std::uint64_t next) const {
    EventsGiven given{wanted.question, next, true, false, {}, {}, boot_};
    for (const crdt::EventGap& gap : wanted.gaps) {
        const bool is_whole = store_.has_passed(gap) && !store_.event_gaps().touch(gap);
        given.whole.push_back(is_whole ? 1 : 0);
        given.has_gaps = given.has_gaps || !is_whole;
    }
    if (!given.has_gaps) given.whole.clear();
    return given;
}

// I2: leaves the gaps whose events are taken from this giver.
void EventExchange::narrow(const EventsGiven& given) {
    search_.answered.insert(asking_->giver);
    asking_->boot = given.boot;
    const bool has_all = STARLING_MUTANT(226, !given.has_gaps, true);
    const auto asked = std::exchange(asking_->gaps, {});
    for (std::size_t place = 0; place < asked.size(); ++place) {
        const bool is_whole = has_all || (place < given.whole.size() && given.whole[place] == 1);
        if (is_whole) asking_->whole.push_back(asked[place]);
        if (is_whole || (search_.is_last_round && search_.ends.contains(asked[place].last))) {
            asking_->gaps.push_back(asked[place]);
        }
    }
}

void EventExchange::on(const NodeId& from, const EventsWanted& wanted, const Turn& turn) {
    if (giving_.size() == given_at_once) return;
    const crdt::EventLog& log = store_.events();
    const std::uint64_t first = std::max(wanted.from, log.first());
    if (first >= log.end()) {
        turn.out.send(from, answer_to(wanted, first));
        return;
    }
    const std::uint64_t number = ++last_given_;
    giving_[number] = {from, wanted, log.end()};
    turn.out.fetch(exchange_tag | number, Table::events, crdt::key_of(first),
                   crdt::key_of(log.end() - 1));
}

bool EventExchange::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                               const Turn& turn) {
    if (fetcher_of(tag) != Fetcher::event_exchange) return false;
    const auto found = giving_.find(tag - exchange_tag);
    if (found == giving_.end()) return true;
    const Giving giving = std::move(found->second);
    giving_.erase(found);
    EventsGiven given = answer_to(giving.wanted, giving.end);
    Decoder decoder;
    for (const FetchedRecord& record : records) {
        if (given.events.size() == limits::page_items) break;
        given.next = load_u64(ByteView(record.key).first(crdt::number_bytes)) + 1;
        const auto event = fetched_event(decoder, record, turn.out);
        const auto is_wanted = [&](const crdt::EventGap& gap) { return gap.has(event->dot); };
        if (event && std::ranges::any_of(giving.wanted.gaps, is_wanted)) {
            given.events.push_back(record.value);
        }
    }
    given.is_last = given.next >= store_.events().end();
    turn.out.send(giving.taker, given);
    return true;
}

void EventExchange::on(const NodeId& from, const EventsGiven& given, const Turn& turn) {
    if (!asking_ || from != asking_->giver || given.question != question_) return;
    if (asking_->from == 0) narrow(given);
    if (given.boot != asking_->boot) {  // I4
        asking_->from = 0;
        asking_->whole.clear();
        return ask(turn);
    }
    if (asking_->gaps.empty()) {
        asking_.reset();
        return begin(turn);
    }
    Decoder decoder;
    for (const Bytes& record : given.events) {
        const auto event = decoded<crdt::StoredEvent>(decoder, record);
        const auto is_wanted = [&](const crdt::EventGap& gap) { return gap.has(event->dot); };
        if (!event || std::ranges::none_of(asking_->gaps, is_wanted)) continue;
        if (!came_.insert(event->dot).second) continue;  // I3
        if (store_.take_missed(*event, turn.now, turn.out)) ++asking_->events;
    }
    asking_->from = std::max(given.next, asking_->from + 1);
    if (!given.is_last) return ask(turn);
    close(asking_->whole, turn);
    turn.out.trace(Event::events_came, from.prefix(), asking_->events);
    asking_.reset();
}

void EventExchange::close(std::span<const crdt::EventGap> gaps, const Turn& turn) {
    if (STARLING_MUTANT(172, true, false)) {
        for (const crdt::EventGap& gap : gaps) store_.close_gap(gap, turn.out);
    }
    if (!store_.event_gaps().empty()) return;
    came_.clear();
    tried_.clear();
}

// I2
void EventExchange::end_round(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    const auto answered = std::exchange(search_.answered, {});
    if (answered.empty()) search_.since = now;  // it is cut off
    const bool is_late = now >= search_.since + given_up_after;
    const bool is_complete = answered.size() + 1 >= gossip_.belonging_count();
    if (search_.is_last_round && (is_complete || is_late)) {
        auto gaps = store_.event_gaps().some(limits::event_gaps_asked);
        std::erase_if(gaps, [&](const auto& gap) { return !search_.ends.contains(gap.last); });
        hooks_.give_up_events(gaps, turn);
        close(gaps, turn);
    }
    if (is_complete) ++search_.rounds;
    search_.is_last_round = (is_complete && search_.rounds >= rounds) || is_late;
    tried_.clear();
    rests_ = now + round_rest;
}

// Whoever comes next in this round; after the last one there is a rest.
void EventExchange::begin(const Turn& turn) {
    std::vector<NodeId> peers = links_then_far(gossip_, turn);
    std::stable_partition(peers.begin(), peers.end(),
                          [&](const NodeId& id) { return gossip_.is_alive(id); });
    const auto next =
        std::ranges::find_if(peers, [&](const NodeId& peer) { return !tried_.contains(peer); });
    if (next == peers.end()) return end_round(turn);
    tried_.insert(*next);
    asking_ = {*next, store_.event_gaps().some(limits::event_gaps_asked), 0, 0, {}};
    const auto is_sought = [&](const crdt::EventGap& gap) {
        return search_.ends.contains(gap.last);
    };
    if (std::ranges::none_of(asking_->gaps, is_sought)) {
        search_ = {.since = turn.now.boot_time};
        for (const crdt::EventGap& gap : asking_->gaps) search_.ends.insert(gap.last);
    }
    ask(turn);
}

void EventExchange::ask(const Turn& turn) {
    asking_->until = turn.now.boot_time + answer_awaited;
    turn.out.send(asking_->giver, EventsWanted{++question_, asking_->from, asking_->gaps});
}

void EventExchange::on_tick(const Turn& turn) {
    if (asking_ && turn.now.boot_time >= asking_->until) {
        // Another peer would begin at its first page. The link to a paused one stays up.
        const bool goes_on = asking_->from > 0 && gossip_.is_alive(asking_->giver) &&
                             std::ranges::binary_search(turn.links, asking_->giver);
        if (goes_on) return ask(turn);
        asking_.reset();
    }
    const bool is_due = !asking_ && turn.now.boot_time >= rests_;
    if (is_due && !store_.event_gaps().empty()) begin(turn);
}

std::optional<BootTime> EventExchange::next_deadline() const {
    if (asking_) return asking_->until;
    return store_.event_gaps().empty() ? std::nullopt : std::optional(rests_);
}

STARLING_REGISTER_SERVICE(EventExchange)

}  // namespace starling::node
