#include "node/services/groups/event_keeper.hpp"

#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/groups/mail.hpp"

#include <algorithm>
#include <utility>

namespace starling::node {
namespace {

// Between two rounds through a log of messages that nobody read.
constexpr Duration round_rest = std::chrono::hours{1};
constexpr std::uint64_t unread_volumes = 2;

constexpr std::uint64_t keeper_tag = static_cast<std::uint64_t>(Table::forks) << 56U;

WriteAsk gap_event(const MissedEvents& missed) {
    Publication gap{.type = gap_type(missed.group)};
    gap.data = Value::Map{{"count", static_cast<std::int64_t>(missed.count)},
                          {"from_ms", static_cast<std::int64_t>(missed.from_ms)},
                          {"to_ms", static_cast<std::int64_t>(missed.to_ms)}};
    WriteAsk ask{{WriteStep::publish(gap)}};
    ask.options.agent = mesh_agent;
    return ask;
}

}  // namespace

void EventKeeper::on_tick(const Turn& turn) {
    const crdt::EventLog& log = store_.events();
    // Old checkpoints are better than none, once the log is about to drop unread messages itself.
    if (look_ || !(store_.has_caught_up() || log.is_twice_full())) return;
    if (!log.is_due(turn.now.wall)) {
        round_.reset();
        return;
    }
    if (turn.now.boot_time < rests_ && log.bytes() < enough_bytes_) return;
    if (!round_) round_ = log.end();
    if (STARLING_MUTANT(182, log.first() >= *round_, false)) {  // I3
        round_.reset();
        return rest(turn.now.boot_time + round_rest, unread_volumes);
    }
    look_.emplace(Look{GroupSurvey(store_, gossip_, turn.out), log.first(), log.oldest_end(),
                       store_.has_caught_up()});
    read_on(turn);
}

// Until then, or until the log has so many volumes more.
void EventKeeper::rest(BootTime until, std::uint64_t volumes) {
    const crdt::EventLog& log = store_.events();
    rests_ = until;
    enough_bytes_ = log.bytes() + volumes * log.volume_bytes();
}

void EventKeeper::read_on(const Turn& turn) {
    if (look_->next >= look_->end) return conclude(turn);
    turn.out.fetch(keeper_tag, Table::events, crdt::key_of(look_->next),
                   crdt::key_of(look_->end - 1));
}

bool EventKeeper::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                             const Turn& turn) {
    if (tag != keeper_tag) return false;
    Decoder decoder;
    if (records.empty()) look_->next = look_->end;
    for (const FetchedRecord& record : records) {
        look_->next = load_u64(ByteView(record.key).first(crdt::number_bytes)) + 1;
        const auto event = fetched_event(decoder, record, turn.out);
        if (!event) continue;
        if (!is_mail(event->type)) {
            if (event->type.starts_with(gap_type(""))) continue;
            look_->survey.look(*event);
            look_->survey.look_for_dead(*event);
            continue;
        }
        const Value contents = detail::unpacked(event->contents);
        const bool is_over = look_->survey.is_done(mail_group(event->type), *event) ||
                             is_undeliverable(contents, event->time.ms(), turn.now.wall);
        if (!is_over) look_->mail.push_back(*event);
    }
    read_on(turn);
    return true;
}

void EventKeeper::conclude(const Turn& turn) {
    const Look look = *std::exchange(look_, std::nullopt);
    const crdt::EventLog& log = store_.events();
    const bool is_there = log.oldest_end() == look.end && log.is_due(turn.now.wall);
    if (!is_there) return;  // the log was far too long, and gave it up by itself
    const auto missed = look.survey.missed(turn.now.wall);
    if (!missed.empty() && !log.is_twice_full()) {
        return rest(turn.now.boot_time + look_rest, 1);
    }
    store_.drop_events(look.mail, turn.out);
    rests_ = {};
    if (!look.has_caught_up || !tells()) return;
    for (const MissedEvents& each : missed) {
        const auto [known, is_new] = missed_.try_emplace(each.group, each);
        if (is_new) continue;
        known->second.count += each.count;
        known->second.from_ms = std::min(known->second.from_ms, each.from_ms);
        known->second.to_ms = std::max(known->second.to_ms, each.to_ms);
    }
}

std::vector<WriteAsk> EventKeeper::take_gaps(BootTime now) {
    std::vector<WriteAsk> gaps;
    if (missed_.empty() || (told_ && now < *told_ + look_rest)) return gaps;
    told_ = now;
    for (const auto& [group, missed] : std::exchange(missed_, {}))
        gaps.push_back(gap_event(missed));
    return gaps;
}

bool EventKeeper::tells() const {
    const auto members = gossip_.ids_after(std::nullopt, limits::members);
    const auto first =
        std::ranges::find_if(members, [&](const NodeId& id) { return gossip_.is_present(id); });
    return first == members.end() || *first == gossip_.id();
}

}  // namespace starling::node
