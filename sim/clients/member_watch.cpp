#include "sim/clients/member_watch.hpp"

#include <algorithm>

namespace starling::sim {
namespace {

constexpr const char* member_events_suffice = "member_events_suffice";
constexpr Duration member_round = std::chrono::milliseconds{700};
// A list is as long as the mesh is large, so the hosts of a larger mesh take turns.
constexpr std::uint32_t lists_per_round = 100;

}  // namespace

MemberWatch::MemberWatch(const LoadSetup& setup, Findings& findings)
    : setup_(setup), findings_(findings), next_round_(setup.from) {
    findings_.expect(member_events_suffice);
}

std::optional<Duration> MemberWatch::next_time() const {
    if (setup_.rate == 0 || next_round_ > setup_.survey_at) return std::nullopt;
    return next_round_;
}

void MemberWatch::act(Duration now, Clients& clients) {
    if (now < next_round_) return;
    next_round_ = now + member_round;
    const std::uint32_t turns = (clients.hosts() + lists_per_round - 1) / lists_per_round;
    ++rounds_;
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) {
        if (clients.state_of(host) != ProcessState::running) continue;
        const auto listener = listeners_.find(host);
        if (listener == listeners_.end()) {
            const auto events = clients.call(host, node::request_bytes(node::MemberEventsAsk{}));
            if (events) listeners_[host].events = *events;
        } else if (!listener->second.list && host % turns == rounds_ % turns) {
            listener->second.list = clients.call(host, node::request_bytes(node::MembersAsk{}));
        }
    }
}

void MemberWatch::on_answer(std::uint32_t host, CallId call, ByteView body, bool /*last*/,
                            Duration now) {
    const auto found = listeners_.find(host);
    if (found == listeners_.end()) return;
    Listener& listener = found->second;
    if (listener.list == call) {
        listener.list.reset();
        const auto page = node::answer_from<MemberPage>(decoder_, body);
        if (page) on_list(host, listener, *page, now);
    } else if (listener.events == call) {
        const auto news = node::answer_from<MemberEvent>(decoder_, body);
        if (!news) return;
        if (news->phase == starling::Phase::caught_up) {
            listener.caught_up = true;
        } else if (news->cause == "removed") {
            listener.picture.erase(news->member.id);
        } else {
            const Member& member = news->member;
            listener.picture[member.id] = {member.state, member.mode, member.boot};
        }
    }
}

void MemberWatch::on_list(std::uint32_t host, Listener& listener, const MemberPage& page,
                          Duration now) {
    if (!listener.caught_up) return;
    findings_.looked(member_events_suffice);
    Picture said;
    for (const Member& each : page.members) {
        said[each.id] = {each.state, each.mode, each.boot};
    }
    // The first page of a longer list ends with the member `last`.
    const Picture& heard = listener.picture;
    const auto end = page.more ? heard.upper_bound(page.last) : heard.end();
    const auto [differs, heard_differs] =
        std::mismatch(said.begin(), said.end(), heard.begin(), end);
    if (differs == said.end() && heard_differs == end) return;
    const std::string who =
        differs == said.end() ? "a member too many" : differs->first.substr(0, 8);
    findings_.violated(member_events_suffice, {now, host, who});
}

}  // namespace starling::sim
