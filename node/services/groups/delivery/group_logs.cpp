#include "node/services/groups/delivery/group_logs.hpp"

#include "base/fetch_tags.hpp"
#include "crdt/store.hpp"
#include "crdt/twin_events.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/groups/mail/mail.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr std::uint64_t lender_tags = first_tag(Fetcher::group_logs);
constexpr std::size_t lent_at_once = 8192;  // a peer that asks for more takes this node for silent
constexpr Duration gaps_collected_every = std::chrono::milliseconds{100};
constexpr Duration losses_awaited = std::chrono::seconds{1};  // since the last response

}  // namespace

LogLender::LogLender(const Cores& cores, const EventLosses& losses)
    : store_(cores.store), losses_(losses), boot_(cores.setup.boot) {}

GroupLogGiven LogLender::response_to(const GroupLogWanted& wanted) const {
    const crdt::EventLog& log = store_.events();
    const bool is_whole = store_.has_caught_up() && store_.event_gaps().empty();
    GroupLogGiven given{wanted.question, wanted.group, boot_, is_whole, log.end(), log.mixed_end()};
    given.next = wanted.end;
    const EventLosses::Groups& all = losses_.all();
    const auto found =
        wanted.question == 0 ? all.upper_bound(wanted.group) : all.find(wanted.group);
    if (wanted.question == 0) given.group = found == all.end() ? std::string() : found->first;
    if (found != all.end()) given.lost = found->second;
    return given;
}

void LogLender::on(const NodeId& from, const GroupLogWanted& wanted, const Turn& turn) {
    const crdt::EventLog& log = store_.events();
    GroupLogWanted bounded = wanted;
    bounded.from = std::max(wanted.from, log.first());
    bounded.end = std::min(wanted.end, log.end());
    if (bounded.from >= bounded.end) return turn.out.send(from, response_to(bounded));
    if (reading_.size() == lent_at_once) return;
    const std::uint64_t tag = lender_tags | ++last_tag_;
    turn.out.fetch(tag, Table::events, crdt::key_of(bounded.from), crdt::key_of(bounded.end - 1));
    reading_.emplace(tag, std::pair(from, std::move(bounded)));
}

bool LogLender::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                           const Turn& turn) {
    const auto found = reading_.extract(tag);
    if (!found) return false;
    const auto& [peer, wanted] = found.mapped();
    GroupLogGiven given = response_to(wanted);
    Decoder decoder;
    std::size_t bytes = 0;
    for (const FetchedRecord& record : records) {
        bytes += record.value.size();
        const bool is_full =
            bytes > limits::page_bytes || given.events.size() == limits::page_items;
        if (is_full && &record != &records.front()) break;
        const std::uint64_t number = load_u64(ByteView(record.key).first(crdt::number_bytes));
        given.next = number + 1;
        const auto event = fetched_event(decoder, record, turn.out);
        if (!event) continue;
        const auto twin = crdt::twin_in(*event);
        if (is_for_group(wanted.group, wanted.type, twin ? twin->event.type : event->type)) {
            given.events.push_back({number, record.value});
        }
    }
    turn.out.send(peer, given);
    return true;
}

LossInheritance::LossInheritance(const Cores& cores, EventLosses& losses)
    : store_(cores.store), losses_(losses) {}

void LossInheritance::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (!store_.event_gaps().empty()) {
        until_.reset();
        if (now < collects_ && is_pending()) return;
        collects_ = now + gaps_collected_every;
        for (const crdt::EventGap& gap : store_.event_gaps().some(limits::event_gaps_asked)) {
            missed_.emplace(floor_at(gap.first), floor_at(gap.last));
        }
        return;
    }
    if (!is_pending()) return;
    if (!until_) {
        awaited_ = {turn.links.begin(), turn.links.end()};
        turn.out.send_all(turn.links, GroupLogWanted{});
        until_ = now + losses_awaited;
    }
    if (!awaited_.empty() && now < *until_) return;
    missed_.clear();
    until_.reset();
}

void LossInheritance::on(const NodeId& from, const GroupLogGiven& given, const Turn& turn) {
    if (!until_ || !awaited_.contains(from)) return;
    if (given.group.empty()) {
        awaited_.erase(from);
        return;
    }
    EventLosses::OfGroup lost = given.lost;
    std::erase_if(lost.losses, [&](const Loss& loss) {
        const Floor first{loss.last.node, loss.last.boot, loss.first};
        return std::ranges::none_of(missed_, [&](const auto& gap) {
            return gap.first <= loss.last && first <= gap.second;
        });
    });
    losses_.inherit(given.group, lost, turn.out);
    turn.out.send(from, GroupLogWanted{0, given.group});
    until_ = turn.now.boot_time + losses_awaited;
}

}  // namespace starling::node
