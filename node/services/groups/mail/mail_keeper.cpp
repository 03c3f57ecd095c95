#include "node/services/groups/mail/mail_keeper.hpp"

#include "base/fetch_tags.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/events/event_values.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/departed_floors.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace starling::node {
namespace {

constexpr std::uint64_t mail_keeper_tag = first_tag(Fetcher::mail_keeper);
constexpr Duration mail_round_rest = std::chrono::seconds{2};
constexpr Duration unread_volume_rest = std::chrono::hours{1};
constexpr std::size_t unread_mailboxes_noted = 64;

}  // namespace

bool MailKeeper::is_overfull() const {
    return store_.events().mail().sum() > room() + room() / 3;
}

bool MailKeeper::is_above_share(std::string_view type) const {
    const crdt::TypeBytes& mail = store_.events().mail();
    auto own = mail.all().find(type);
    if (own == mail.all().end()) return false;
    return own->second > mail.fair_share(room(), 0);
}

bool MailKeeper::is_read(const EventFacts& message, Effects& out) const {
    const std::string name = mail_group(message.type);
    const auto group = departed_.group(group_key(name), out).first;
    if (!group) return false;
    const std::string key = slot_key(name, slot_for(message.subject));
    const SlotRecord slot = departed_.slot(key, out).first.value_or(SlotRecord());
    return is_acknowledged(*group, slot, {message.place, message.subject}, message.time_ms);
}

// I2
bool MailKeeper::may_have_read(std::uint64_t volume, const Turn& turn) const {
    const auto known = unread_.find(volume);
    if (known == unread_.end() || turn.now.boot_time >= known->second.until) return true;
    return std::ranges::any_of(known->second.first, [&](const auto& each) {
        return (is_overfull() && is_above_share(each.first)) || is_read(each.second, turn.out);
    });
}

void MailKeeper::on_tick(const Turn& turn) {
    const crdt::EventLog& log = store_.events();
    if (pass_ || !(store_.has_caught_up() || is_overfull())) return;
    if (log.mail().sum() <= log.budget()) return static_cast<void>(from_ = 0);
    if (from_ > 0 && turn.now.boot_time >= next_round_) from_ = 0;
    unread_.erase(unread_.begin(), unread_.lower_bound(log.first()));
    while (const auto volume = log.oldest_with_mail(from_)) {
        if (from_ == 0) next_round_ = turn.now.boot_time + mail_round_rest;
        from_ = volume->end;
        if (!may_have_read(volume->first, turn)) continue;
        pass_ = {*volume, volume->first};
        pass_->unread.until = turn.now.boot_time + unread_volume_rest;
        return read_on(turn);
    }
}

std::optional<BootTime> MailKeeper::next_deadline() const {
    const bool rests = !pass_ && from_ > 0 && store_.has_caught_up();
    if (!rests || store_.events().mail().sum() <= room()) return std::nullopt;
    return next_round_;
}

void MailKeeper::read_on(const Turn& turn) {
    pass_->next = std::max(pass_->next, store_.events().first());
    if (pass_->next >= pass_->volume.end) {
        unread_[pass_->volume.first] = std::move(pass_->unread);
        return pass_.reset();
    }
    turn.out.fetch(mail_keeper_tag, Table::events, crdt::key_of(pass_->next),
                   crdt::key_of(pass_->volume.end - 1));
}

bool MailKeeper::goes(const crdt::StoredEvent& event, const Turn& turn) {
    if (!is_mail(event.type)) return crdt::takes_mail_room(event.type);
    EventFacts facts = EventFacts::of(event);
    if (is_undeliverable(detail::unpacked(event.contents), facts.time_ms, turn.now.mesh_time()) ||
        is_read(facts, turn.out)) {
        return true;
    }
    if (is_overfull() && is_above_share(event.type)) {  // I1
        ++lost_;
        return true;
    }
    const Mail mail = mail_of(event_of(event, 0, turn.now.mesh_time()));
    const Duration left = std::clamp(mail.keep - mail.age, Duration{}, unread_volume_rest);
    pass_->unread.until =
        std::min(pass_->unread.until, turn.now.boot_time + left + mail_round_rest);
    if (pass_->unread.first.size() < unread_mailboxes_noted)
        pass_->unread.first.try_emplace(event.type, std::move(facts));
    return false;
}

bool MailKeeper::on_fetched(std::uint64_t tag, std::span<const FetchedRecord> records,
                            const Turn& turn) {
    if (tag != mail_keeper_tag) return false;
    const crdt::EventLog& log = store_.events();
    Decoder decoder;
    std::vector<crdt::NumberedEvent> over;
    const std::uint64_t lost_before = lost_;
    pass_->next = pass_->volume.end;
    for (const FetchedRecord& record : records) {
        const std::uint64_t number = load_u64(ByteView(record.key).first(crdt::number_bytes));
        pass_->next = number + 1;
        auto event = fetched_event(decoder, record, turn.out);
        if (event && number >= log.first() && goes(*event, turn))
            over.push_back({number, std::move(*event)});
    }
    store_.drop_events(over, turn.out);
    evicted_ += over.size();
    if (lost_ > lost_before) turn.out.trace(Event::mail_lost, lost_ - lost_before, log.bytes());
    read_on(turn);
    return true;
}

std::optional<Error> MailKeeper::refusal(std::string_view type) const {
    const std::uint64_t used = store_.events().mail().sum();
    if (used <= room() || (used <= room() + room() / 6 && !is_above_share(type)))
        return std::nullopt;
    const std::string subject = is_above_share(type)
                                    ? "the mailbox " + std::string(type.substr(mail_types.size()))
                                    : "the space for all mailboxes";
    return Error{
        ErrorCode::overloaded, "mailbox_full",
        subject + " is full: unread messages take " + size_text(used) + " of " + size_text(room()),
        "start the readers of the largest mailboxes, which starling doctor shows", Changed::no};
}

PoolUse MailKeeper::use() const {
    const crdt::TypeBytes& mail = store_.events().mail();
    PoolUse pool{"mail", mail.sum(), room(),
                 follows_policy_ ? "start the readers, or raise storage.events in the policy"
                                 : "start the readers, or raise --history-size"};
    for (const auto& [type, bytes] : mail.all()) {
        if (type != mail_types) pool.add_user(type.substr(mail_types.size()), bytes);
    }
    pool.is_refusing = pool.used > pool.size;
    pool.evicted = evicted_;
    if (lost_ > 0) pool.losses.push_back(std::to_string(lost_) + " unread messages");
    return pool;
}

void MailKeeper::measure(Metrics& metrics) const {
    metrics.counters.push_back({"messages_lost", lost_});
}

}  // namespace starling::node
