#include "node/services/groups/mail/mailbox_expiry.hpp"

#include "node/calls/state.hpp"
#include "node/kit/voter_clock.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/departed_floors.hpp"

#include <algorithm>

namespace starling::node {
namespace {

constexpr Duration mailboxes_looked_at_every = std::chrono::hours{1};
constexpr std::size_t mailbox_keys_at_once = 256;
constexpr std::size_t mailboxes_forgotten_at_once = 32;  // their streams fit into a page

// A page costs as much as ten streams on it, so a few mailboxes wait for more.
constexpr std::size_t mailboxes_forgotten_min = 16;
constexpr std::uint64_t few_mailboxes_wait_ms = 7ULL * 24 * 3600 * 1000;

// Replies have the default `keep`, so those of a forgotten mailbox have expired.
bool is_long_ago(std::uint64_t then_ms, std::uint64_t now_ms) {
    return then_ms + static_cast<std::uint64_t>(count_ms(Letter().keep)) < now_ms;
}

}  // namespace

void MailboxExpiry::on_tick(const Turn& turn) {
    const BootTime now = turn.now.boot_time;
    if (!next_round_) next_round_ = now + mailboxes_looked_at_every;
    if (is_examining_ || deleting_ > 0) return;
    if (after_.empty()) {
        if (now < *next_round_) return;
        next_round_ = now + mailboxes_looked_at_every;
        if (!store_.has_caught_up() || !is_first_present(gossip_)) return;
    }
    find_unused(turn);
    if (found_.size() < mailboxes_forgotten_at_once && !after_.empty()) return;
    const auto is_overdue = [&](const Unused& each) {
        return is_long_ago(each.changed_ms + few_mailboxes_wait_ms, wall_ms(turn.now.wall));
    };
    if (found_.size() < mailboxes_forgotten_min && std::ranges::none_of(found_, is_overdue))
        return found_.clear();
    is_examining_ = true;
    const auto then = [this](const Result<std::uint64_t>& now_ms, const Turn& later) {
        std::erase_if(found_, [&](const Unused& each) {
            return !now_ms || !is_long_ago(each.changed_ms, *now_ms);
        });
        keep_empty(0, later);
    };
    clock_.read(then, turn);
}

void MailboxExpiry::find_unused(const Turn& turn) {
    const std::string prefix = group_key(mail_group(mail_types));
    const auto views = store_.list(prefix, after_, mailbox_keys_at_once, turn.out);
    after_.clear();
    for (const crdt::View& view : views) {
        if (auto mailbox = unused(view, turn)) found_.push_back(std::move(*mailbox));
        if (found_.size() < mailboxes_forgotten_at_once) continue;
        after_ = view.key;
        return;
    }
    if (views.size() >= mailbox_keys_at_once) after_ = views.back().key;
}

std::optional<MailboxExpiry::Unused> MailboxExpiry::unused(const crdt::View& group,
                                                           const Turn& turn) {
    const std::uint64_t now_ms = wall_ms(turn.now.wall);
    const auto place = group_place(group.key);
    if (!place || place->slot || !is_long_ago(group.time.ms(), now_ms)) return std::nullopt;
    const auto record = record_in<GroupRecord>(group, turn.out);
    const auto is_reader = [&](const GroupMember& member) { return is_there(member, gossip_); };
    if (!record || record->reset != 1 || std::ranges::any_of(record->members, is_reader)) {
        return std::nullopt;
    }
    Unused mailbox{record->type, group.time.ms()};
    for (std::uint32_t number = 0; number < group_slots; ++number) {
        for (const crdt::View& view : store_.read(slot_key(place->group, number), turn.out)) {
            const auto slot = record_in<SlotRecord>(view, turn.out);
            if (!slot || !is_long_ago(view.time.ms(), now_ms)) return std::nullopt;
            mailbox.changed_ms = std::max(mailbox.changed_ms, view.time.ms());
            mailbox.records.emplace_back(view.key, std::to_string(view.agreed));
            const std::uint64_t last = slot->next_output() - 1;
            if (last == 0) continue;
            mailbox.streams.push_back(
                floor_at(output_dot(place->group, number, last, slot->stream)));
        }
    }
    mailbox.records.emplace_back(group.key, std::to_string(group.agreed));
    return mailbox;
}

// Without its checkpoint, a message that was read would be delivered again.
void MailboxExpiry::keep_empty(std::size_t from, const Turn& turn) {
    if (from == found_.size()) return forget(turn);
    index_.scan(found_[from].type, {}, turn, [this, from](const MailRows& page, const Turn& later) {
        if (page.rows.empty()) return keep_empty(from + 1, later);
        found_.erase(found_.begin() + static_cast<std::ptrdiff_t>(from));
        keep_empty(from, later);
    });
}

void MailboxExpiry::forget(const Turn& turn) {
    const auto then = [this](bool is_listed, const Turn& /*later*/) {
        is_examining_ = false;
        for (const Unused& mailbox : std::exchange(found_, {})) {
            if (!is_listed) return;
            for (const auto& [key, version] : mailbox.records) {
                WriteStep step = WriteStep::del(key);
                step.if_version = version;  // I1
                ++deleting_;
                calls_.ask(WriteAsk{{std::move(step)}},
                           [this](const Result<Written>&, const Turn&) { --deleting_; });
            }
        }
    };
    std::vector<Floor> streams;
    for (const Unused& mailbox : found_) {
        streams.insert(streams.end(), mailbox.streams.begin(), mailbox.streams.end());
    }
    departed_.refresh(turn.out);
    std::erase_if(streams,
                  [&](const Floor& last) { return departed_.covers(last, departed_.pages()); });
    if (streams.empty()) return then(true, turn);
    departed_.list(std::move(streams), then);
}

}  // namespace starling::node
