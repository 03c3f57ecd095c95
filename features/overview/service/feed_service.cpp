#include "features/overview/service/feed_service.hpp"

#include "auction/auctions.hpp"
#include "base/hash.hpp"
#include "base/mutant.hpp"
#include "crdt/store.hpp"
#include "features/ladder/service/escalation.hpp"
#include "features/questions/service/question_record.hpp"
#include "node/kit/reserved.hpp"
#include "node/kit/service_type.hpp"
#include "node/kit/token_grant.hpp"
#include "node/kit/write_hook.hpp"
#include "node/services/groups/mail/mail.hpp"
#include "node/services/groups/records/group_records.hpp"
#include "node/services/limits/limit_record.hpp"
#include "node/services/votes/vote_record.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace starling::node {
namespace {

constexpr std::size_t index_of_topic(FeedTopic topic) {
    return static_cast<std::size_t>(topic);
}

// A total that fell belongs to a node that has restarted.
std::uint64_t growth_of_total(std::uint64_t before, std::uint64_t now) {
    return now >= before ? now - before : 1;
}

}  // namespace

FeedService::FeedService(const Cores& cores)
    : gossip_(cores.gossip),
      store_(cores.store),
      auctions_(cores.auctions),
      activity_(cores.decisions.activity()) {
    cores.hooks.changes.push_back({"", [this](const crdt::Change& change, const Turn& /*turn*/) {
                                       if (!viewers_.empty()) note_change(change);
                                   }});
}

// ---------------------------------------------------------------------------------------- changes

void FeedService::note(FeedTopic topic, std::string_view name, std::uint64_t count) {
    if (count == 0) return;
    FeedItem& item = pending_[topic];
    item.count += count;
    if (std::ranges::find(item.names, name) != item.names.end()) return;
    if (name.empty() || item.names.size() == names_max) {
        item.more = true;
    } else {
        item.names.emplace_back(name);
    }
}

void FeedService::note_change(const crdt::Change& change) {
    if (change.key.starts_with(reserved_prefix)) return note_reserved(change.key);
    note(FeedTopic::records, change.key);
    if (change.contest) note(FeedTopic::conflicts, change.key);
}

void FeedService::note_reserved(std::string_view key) {
    if (key.starts_with(group_prefix)) {
        static const std::string mailboxes = mail_group(mail_types);
        const auto place = group_place(key);
        if (place && !place->group.starts_with(mailboxes)) note(FeedTopic::groups, place->group);
    } else if (key.starts_with(question_prefix)) {
        note(FeedTopic::questions, key.substr(question_prefix.size()));
    } else if (key.starts_with(limit_prefix)) {
        note(FeedTopic::limits, key.substr(limit_prefix.size()));
    } else if (key.starts_with(vote_prefix)) {
        note(FeedTopic::votes, key.substr(vote_prefix.size()));
    } else if (key.starts_with(escalation_prefix)) {
        note(FeedTopic::conflicts);
    } else if (key == policy_scope_prefix || key.starts_with(contract_prefix)) {
        note(FeedTopic::policy);
    }
}

void FeedService::on_member(const gossip::MemberChange& change, const Turn& turn) {
    if (viewers_.empty()) return;
    const auto member = gossip_.member(change.node);
    const bool is_named = member && member->claim && !member->claim->name.empty();
    note(FeedTopic::nodes, is_named ? member->claim->name : change.node.hex().substr(0, 8));
    if (!renew_at_) return;
    // The agents of a node come and go with it.
    const auto known = pulses_.find(change.node);
    if (known != pulses_.end() && known->second.agents != 0) note(FeedTopic::agents);
    if (change.is_removed && known != pulses_.end()) pulses_.erase(known);
    renew_at_ = std::min(*renew_at_, turn.now.boot_time + period);
}

// ----------------------------------------------------------------------------------------- pulses

FeedPulse FeedService::own_pulse() const {
    const auction::Counters& done = auctions_.counters();
    FeedPulse pulse;
    pulse.tasks = activity_.changes.tasks + done.offered + done.awarded + done.executed +
                  done.completed + done.dead_lettered + done.cancelled + done.reassigned +
                  done.retried + done.adopted;
    pulse.limits = activity_.changes.limits;
    for (const AgentPresence& each : activity_.presence()) {
        pulse.agents += Hasher("starling/v1/feed-agent")
                            .add(std::string_view(each.agent))
                            .add(std::string_view(each.session))
                            .finish64();
    }
    return pulse;
}

void FeedService::note_pulse(const NodeId& from, const FeedPulse& pulse) {
    const FeedPulse before = std::exchange(pulses_[from], pulse);
    if (awaited_.erase(from) > 0) return;  // I2
    note(FeedTopic::tasks, {}, growth_of_total(before.tasks, pulse.tasks));
    note(FeedTopic::limits, {}, growth_of_total(before.limits, pulse.limits));
    if (before.agents != pulse.agents) note(FeedTopic::agents);
}

void FeedService::on(const NodeId& from, const FeedPulse& pulse, const Turn& turn) {
    if (from == gossip_.id()) return;
    if (pulse.is_wanted) {
        const Subscriber subscriber{turn.now.boot_time + pulses_last, own_pulse()};
        [[maybe_unused]] const bool is_new = subscribers_.insert_or_assign(from, subscriber).second;
        if (STARLING_MUTANT(396, true, is_new)) turn.out.send(from, subscriber.sent);
    } else if (renew_at_) {
        note_pulse(from, pulse);
    }
}

bool FeedService::needs_pulses() const {
    return std::ranges::any_of(viewers_, [](const auto& each) {
        const Topics& topics = each.second.topics;
        return topics[index_of_topic(FeedTopic::tasks)] ||
               topics[index_of_topic(FeedTopic::limits)] ||
               topics[index_of_topic(FeedTopic::agents)];
    });
}

void FeedService::ask_for_pulses(const Turn& turn) {
    const std::vector<NodeId> members = surveyed_members(gossip_);
    if (!renew_at_) {
        awaited_ = {members.begin(), members.end()};
        pulses_ = {{gossip_.id(), own_pulse()}};
    }
    renew_at_ = turn.now.boot_time + beat;
    turn.out.send_all(members, FeedPulse{.is_wanted = true});
}

void FeedService::send_pulses(const Turn& turn) {
    std::erase_if(subscribers_, [&](const auto& each) {
        return turn.now.boot_time >= each.second.until || !gossip_.is_present(each.first);
    });
    if (subscribers_.empty() && !renew_at_) return;
    const FeedPulse pulse = own_pulse();
    if (renew_at_) note_pulse(gossip_.id(), pulse);
    for (auto& [id, subscriber] : subscribers_) {
        if (std::exchange(subscriber.sent, pulse) != pulse) turn.out.send(id, pulse);
    }
}

// ---------------------------------------------------------------------------------------- viewers

void FeedService::on(CallId call, const FeedAsk& ask, const Turn& turn) {
    if (const auto fault = ask.fault()) return turn.out.answer(call, Failed{*fault});
    Viewer viewer{{}, turn.now.boot_time + patience};
    if (ask.topics.empty()) viewer.topics.set();
    for (const std::string& topic : ask.topics) {
        const auto* found = std::ranges::find(feed_topic_names, topic);
        viewer.topics.set(static_cast<std::size_t>(found - feed_topic_names.begin()));
    }
    if (viewers_.empty()) {
        events_end_ = store_.events().end();
        contested_ = store_.values().contested().size();
    }
    viewers_[call] = viewer;
    if (!renew_at_ && needs_pulses()) ask_for_pulses(turn);
}

void FeedService::on_call_ended(CallId call) {
    if (viewers_.erase(call) == 0 || needs_pulses()) return;
    renew_at_.reset();
    pulses_.clear();
    awaited_.clear();
    if (viewers_.empty()) pending_.clear();
}

void FeedService::send_changes(const Turn& turn) {
    const std::uint64_t end = store_.events().end();
    note(FeedTopic::events, {}, end - std::exchange(events_end_, end));
    // A write that resolves a conflict looks like any other.
    const std::size_t contested = store_.values().contested().size();
    if (std::exchange(contested_, contested) != contested) note(FeedTopic::conflicts);
    for (auto& [topic, item] : std::exchange(pending_, {})) {
        item.topic = feed_topic_names.at(index_of_topic(topic));
        item.at_ms = wall_ms(turn.now.wall);
        for (const auto& [call, viewer] : viewers_) {
            if (!viewer.has_begun || !viewer.topics[index_of_topic(topic)]) continue;
            turn.out.stream(call, Ok{item}, Gate::open);
        }
    }
}

void FeedService::send_beats(const Turn& turn) {
    for (auto& [call, viewer] : viewers_) {
        const bool may_begin = !viewer.has_begun && awaited_.empty();
        if (!may_begin && turn.now.boot_time < viewer.beat_at) continue;
        if (!viewer.has_begun) awaited_.clear();  // a first pulse after this counts as a change
        viewer.has_begun = true;
        viewer.beat_at = turn.now.boot_time + beat;
        turn.out.stream(call, Ok{FeedItem{"beat", wall_ms(turn.now.wall)}}, Gate::open);
    }
}

void FeedService::on_tick(const Turn& turn) {
    if (viewers_.empty() && subscribers_.empty()) return;
    const BootTime now = turn.now.boot_time;
    if (renew_at_ && now >= *renew_at_) ask_for_pulses(turn);
    if (now >= send_at_) {
        send_at_ = now + period;
        send_pulses(turn);
        if (!viewers_.empty()) send_changes(turn);
    }
    send_beats(turn);
}

std::optional<BootTime> FeedService::next_deadline() const {
    if (viewers_.empty() && subscribers_.empty()) return std::nullopt;
    std::optional<BootTime> next = earlier(send_at_, renew_at_);
    for (const auto& [call, viewer] : viewers_) next = earlier(next, viewer.beat_at);
    return next;
}

STARLING_REGISTER_SERVICE(FeedService)

}  // namespace starling::node
