#include "node/routes/hops.hpp"

#include "base/protocol.hpp"

#include <algorithm>

namespace starling::node::routes {
namespace {

using namespace std::chrono_literals;

constexpr Duration beat_patience = 500ms;  // beyond the round trip
constexpr Duration beat_early = 250ms;     // so that one turn serves all hops
constexpr Duration news_pause = 50ms;      // between two frames with reports to one hop
constexpr Duration changes_gathered = 10ms;
constexpr Duration difference_tolerated = 1500ms;  // reports may be on their way
constexpr Duration fading_time = 10s;
constexpr Duration decay = 250ms;  // I3
constexpr Duration refusal_shown = 5s;
constexpr Duration dial_back_time = 2500ms;  // the peer's dial may be waiting to repeat its SYN
constexpr Duration hop_round_trip_max = 10s;
constexpr std::size_t refusals_max = 16;
constexpr std::size_t report_bytes_max = 6 * 1024;
constexpr std::size_t reports_per_frame = 32;
constexpr std::size_t reports_max = 2 * map_members_max;  // members that left have some too

std::uint32_t count_us(Duration time) {
    return static_cast<std::uint32_t>(time / 1us);
}

bool is_valid(const Report& report) {
    const auto is_unordered = [](const ReportedHop& one, const ReportedHop& next) {
        return one.peer >= next.peer;
    };
    const auto is_too_long = [](const ReportedHop& hop) {
        return hop.round_trip_us > count_us(hop_round_trip_max);
    };
    return std::ranges::adjacent_find(report.hops, is_unordered) == report.hops.end() &&
           std::ranges::none_of(report.hops, is_too_long);
}

// Whether half of the peer's neighbours, and at least two, have stopped hearing it.
bool is_widely_lost(const HopMap& map, Prefix peer) {
    const auto entry = map.entries().find(peer);
    if (entry == map.entries().end()) return false;
    const std::vector<ReportedHop>& hops = entry->second.report.hops;
    const auto lost = std::ranges::count_if(hops, [&](const ReportedHop& hop) {
        return map.entries().contains(hop.peer) && map.named(hop.peer, peer) == nullptr;
    });
    return lost >= 2 && 2 * lost >= std::ssize(hops);
}

}  // namespace

Hops::Hops(const RouterSetup& setup, const RouterHost& host, const Links& links, Seals& seals,
           const Stalls& stalls)
    : key_(setup.key),
      boot_(setup.boot),
      verifier_(setup.verifier),
      host_(host),
      links_(links),
      seals_(seals),
      stalls_(stalls),
      map_(setup.key.id().prefix()) {}

bool Hops::may_run() const {
    return host_.belonging_count() <= map_members_max;
}

Duration Hops::patience(const NodeId& peer) const {
    return beat_patience + stalls_.allowance(peer);
}

void Hops::need(BootTime now, Effects& out) {
    if (host_.belonging_count() > 2) extend(now + map_kept, key_.id(), now, out);
}

void Hops::extend(BootTime until, const NodeId& by, BootTime now, Effects& out) {
    const BootTime least = until_ ? std::max(*until_, now) : now + fading_time;
    if (until <= least || !may_run()) return;
    if (!std::exchange(until_, until)) {
        began_ = now;
        out.trace(Event::map_started, by.prefix());
        follow_links(now);
    }
    if (!is_used_) look_by(now);
}

std::optional<BootTime> Hops::expected_by(const NodeId& peer) const {
    const auto found = hops_.find(peer);
    if (found == hops_.end() || found->second.link != links_.link_to(peer)) return std::nullopt;
    return found->second.expected_by;
}

bool Hops::is_beyond(const NodeId& peer, const NodeId& other) const {
    return peer != other && !map_.hop(other.prefix(), peer.prefix());
}

// ---------------------------------------------------------------- input

void Hops::on_news(const NodeId& from, const HopNews& news, BootTime now, Effects& out) {
    const auto known = hops_.find(from);
    const Duration flight = known == hops_.end() ? Duration{} : known->second.round_trip;
    const Duration left = std::min<Duration>(std::chrono::milliseconds{news.left_ms}, map_kept);
    extend(now + left - flight - decay, from, now, out);
    if (!until_) return;
    follow_links(now);
    for (const SignedReport& each : news.reports) take(from, each);
    if (const auto hop = hops_.find(from); hop != hops_.end())
        on_beat(from, hop->second, news, now);
    look_by(now);
}

void Hops::take(const NodeId& from, const SignedReport& whole) {
    if (whole.report.size() > report_bytes_max) return;
    auto report = decoded<Report>(decoder_, whole.report);
    if (!report || !map_.is_news(report->stamp) || !is_valid(*report)) return;
    const ReportStamp stamp = report->stamp;
    if (map_.entries().size() >= reports_max && !map_.entries().contains(stamp.node)) return;
    const auto author = host_.member_with(stamp.node);
    if (!author || author->id == key_.id()) return;
    if (!verifier_.verify(author->id, Report::domain, whole.report, whole.signature)) return;
    seals_.learn(author->id, stamp.boot);
    map_.put({std::move(*report), whole});
    pass_on(stamp.node, from);
}

void Hops::pass_on(Prefix node, const NodeId& from) {
    for (auto& [peer, hop] : hops_) {
        const bool has_it = peer.prefix() == node || (from != key_.id() && !is_beyond(peer, from));
        if (hop.answers && !has_it) hop.owed.insert(node);
    }
}

void Hops::on_beat(const NodeId& from, Hop& hop, const HopNews& news, BootTime now) {
    const std::uint32_t since_echo = count_us(now.time_since_epoch()) - news.echo_us;
    if (const Duration sample = since_echo * 1us;
        news.echo_us != 0 && sample < hop_round_trip_max) {
        // The lesser of two, because either node may just have paused.
        const Duration steady = std::min(sample, hop.last_sample.value_or(sample));
        const bool is_less = !hop.last_sample || steady < hop.round_trip / 2;
        hop.round_trip += (steady - hop.round_trip) / (is_less ? 1 : 4);
        hop.last_sample = sample;
    }
    hop.their_us = news.sent_us;
    hop.their_at = now;
    hop.their_hash = news.map_hash;
    hop.next_beat = now + beat_period;
    if (news.known) {
        for (const Prefix node : map_.beyond(*news.known)) hop.owed.insert(node);
    }
    const Duration change = std::chrono::abs(hop.round_trip - hop.reported);
    if (!hop.answers || change > hop.reported / 2 + 10ms) report_soon(now);
    if (std::exchange(hop.answers, true)) return;
    if (const auto member = host_.member_with(from.prefix())) hop.boot = member->boot;
    hop.must_send = true;
    hop.compare_at = now;
    hop.expected_by = now + patience(from) + 2 * hop.round_trip;
    lost_.erase(from);
}

void Hops::on_heard(const NodeId& from, BootTime now) {
    if (hops_.empty()) return;
    const auto found = hops_.find(from);
    if (found != hops_.end()) found->second.next_beat = std::max(found->second.next_beat, now);
}

void Hops::on_refused(const NodeId& peer, BootTime now) {
    if (!until_) return;
    follow_links(now);
    const auto found = lost_.find(peer);
    if (found == lost_.end() || found->second.refused) return;
    found->second.refused = now;
    report_soon(now);
}

void Hops::forget(const NodeId& peer) {
    map_.erase(peer.prefix());
    lost_.erase(peer);
    if (until_) look_by({});
}

// ---------------------------------------------------------------- time

bool Hops::on_tick(bool has_backlog, BootTime now, Effects& out) {
    if (!until_) return false;
    follow_links(now);
    if (!due_ || now < *due_) return false;
    due_.reset();
    const bool was_used = std::exchange(is_used_, now < *until_);
    if (now >= *until_ + fading_time) {
        out.trace(Event::map_ended, hops_.size());
        until_.reset();
        report_at_.reset();
        hops_.clear();
        lost_.clear();
        links_version_ = 0;
        map_ = HopMap(key_.id().prefix());
        return was_used;
    }
    look_by(is_used_ ? *until_ : *until_ + fading_time);
    expire(has_backlog, now, out);
    if (report_at_ && now >= *report_at_) report(now);
    due_ = earlier(due_, report_at_);
    const bool has_changed = map_.refresh();
    for (auto& [peer, hop] : hops_) {
        compare(hop, now);
        const auto due_of = [&hop = hop](Duration early) {
            if (!hop.sent || hop.must_send) return BootTime{};
            return *hop.sent + (hop.owed.empty() ? beat_period - early : news_pause);
        };
        if (now >= due_of(beat_early)) send(peer, hop, now, out);
        look_by(due_of({}));
    }
    return has_changed || was_used != is_used_;
}

void Hops::follow_links(BootTime now) {
    if (std::exchange(links_version_, links_.version()) == links_.version()) return;
    for (auto each = hops_.begin(); each != hops_.end();) {
        auto& [peer, hop] = *each;
        const bool stays = links_.is_direct(peer) && links_.link_to(peer) == hop.link;
        if (!stays) lose(peer, hop, now);
        each = stays ? std::next(each) : hops_.erase(each);
    }
    for (const NodeId& peer : links_.direct()) {
        if (hops_.contains(peer)) continue;
        const OutletView view = links_.view(peer);
        const BootTime by = std::max(now, view.since + dial_back_time) + patience(peer);
        const Duration guess = std::min(view.handshake / 5, hop_round_trip_max);
        hops_.emplace(peer, Hop{view.link, by + 2 * guess, guess});
        look_by(now);
    }
}

void Hops::lose(const NodeId& peer, Hop& hop, BootTime now) {
    if (!std::exchange(hop.answers, false)) return;
    hop.owed.clear();
    lost_.insert_or_assign(peer, Lost{hop.boot, now});
    report_soon(now);
}

void Hops::expire(bool has_backlog, BootTime now, Effects& out) {
    for (auto& [peer, hop] : hops_) {
        if (!hop.answers) continue;
        // A link's earlier stalls do not explain a silence that the other neighbours notice too.
        const Duration wait = is_widely_lost(map_, peer.prefix()) ? beat_patience : patience(peer);
        const BootTime silent_at = hop.next_beat + hop.round_trip + wait;
        if (now < silent_at || has_backlog) {
            look_by(silent_at);
            continue;
        }
        if (is_used_) out.trace(Event::hop_silent, peer.prefix());
        lose(peer, hop, now);
    }
    std::erase_if(lost_, [&](const auto& each) { return now - each.second.at >= map_kept; });
    // A refusal that its subject outlives must not count when it later loses its path.
    const auto own = map_.entries().find(key_.id().prefix());
    const bool shows_any = own != map_.entries().end() && !own->second.report.refusals.empty();
    if (shows_any && now - reported_ >= refusal_shown) report_soon(now);
}

void Hops::report_soon(BootTime now) {
    report_at_ = earlier(report_at_, std::max(now + changes_gathered, reported_ + report_pause));
    look_by(*report_at_);
}

void Hops::report(BootTime now) {
    report_at_.reset();
    reported_ = now;
    Report own{{key_.id().prefix(), boot_, ++number_}, {}, {}};
    for (auto& [peer, hop] : hops_) {
        const bool is_new = own.hops.empty() || own.hops.back().peer != peer.prefix();
        if (!hop.answers || !is_new || own.hops.size() == map_members_max) continue;
        hop.reported = hop.round_trip;
        own.hops.push_back({peer.prefix(), count_us(hop.round_trip)});
    }
    for (const auto& [peer, lost] : lost_) {
        const bool is_shown = lost.refused && now - *lost.refused < refusal_shown;
        if (is_shown && own.refusals.size() < refusals_max) {
            own.refusals.push_back({peer.prefix(), lost.boot});
        }
    }
    Bytes bytes = encoded(own);
    const Signature signature = key_.sign(Report::domain, bytes);
    map_.put({std::move(own), {std::move(bytes), signature}});
    pass_on(key_.id().prefix(), key_.id());
}

void Hops::compare(Hop& hop, BootTime now) const {
    const auto theirs = std::exchange(hop.their_hash, {});
    if (!theirs) return;
    if (*theirs == map_.hash()) return hop.compare_at.reset();
    if (hop.compare_at && now < *hop.compare_at) return;
    if (hop.compare_at) hop.must_send = hop.must_ask = true;
    hop.compare_at = now + difference_tolerated + hop.round_trip;
}

void Hops::send(const NodeId& peer, Hop& hop, BootTime now, Effects& out) const {
    HopNews news;
    news.left_ms = static_cast<std::uint32_t>(count_ms(std::max(*until_ - now, Duration{})));
    news.sent_us = count_us(now.time_since_epoch());
    if (hop.answers) news.echo_us = hop.their_us + count_us(now - hop.their_at);
    news.map_hash = map_.hash();
    while (!hop.owed.empty() && news.reports.size() < reports_per_frame) {
        const auto entry = map_.entries().find(hop.owed.extract(hop.owed.begin()).value());
        if (entry != map_.entries().end()) news.reports.push_back(entry->second.whole);
    }
    if (std::exchange(hop.must_ask, false)) {
        news.known.emplace();
        for (const auto& [node, entry] : map_.entries()) news.known->push_back(entry.report.stamp);
    }
    hop.must_send = false;
    hop.sent = now;
    out.send(peer, news);
}

}  // namespace starling::node::routes
