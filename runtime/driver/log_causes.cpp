#include "runtime/driver/log_causes.hpp"

#include "auction/task/view.hpp"
#include "gossip/messages.hpp"
#include "quorum/operation.hpp"

#include <algorithm>
#include <array>

namespace starling::io {
namespace {

struct CauseWords {
    Event event{};
    std::string_view words;  // in the order of the enum's numbers, from 0
};

constexpr std::string_view opinion_words = "up down_silent down_refused";  // gossip::Vote

constexpr auto cause_words = std::to_array<CauseWords>({
    {Event::frame_refused,  // node::FrameVerdict
     "handled malformed unknown_version unknown_kind not_admitted unknown_link old_link "
     "foreign_mesh over_quota refused"},
    {Event::link_down, "up lost refused failed denied"},  // node::LinkChange
    {Event::peer_refused,  // node::RejectReason, and one more in node/links/links.cpp
     "hello_needed foreign_mesh superseded refused handshake_failed"},
    {Event::send_dropped,  // DropReason
     "none no_link queue_full all_full too_large link_ended link_replaced cut"},
    {Event::opinion_given, opinion_words},
    {Event::opinion_heard, opinion_words},
    {Event::claim_refused,  // gossip::Verdict
     "taken nothing_new foreign_mesh not_the_sender bad_signature superseded refused"},
    {Event::batch_refused,  // crdt::BatchVerdict
     "applied waiting duplicate no_room malformed bad_signature frozen forked unused "
     "too_many_origins"},
    {Event::want_refused, "served too_many"},  // crdt::WantVerdict
    {Event::ballot_refused,                    // quorum::VoterVerdict
     "promised accepted repeated shown refused foreign_ballot ballot_reused round_too_far damaged"},
});

std::string_view word_number(std::string_view words, std::uint64_t number) {
    for (; number > 0; --number) {
        const std::size_t blank = words.find(' ');
        if (blank == std::string_view::npos) return {};
        words.remove_prefix(blank + 1);
    }
    return words.substr(0, words.find(' '));
}

}  // namespace

std::string_view cause_in_words(Event event, std::string_view field, std::uint64_t number) {
    if (field != "reason" && field != "verdict" && field != "cause") return {};
    if (event == Event::member_dead) return gossip::name_of(static_cast<gossip::Cause>(number));
    if (event == Event::task_waiting)
        return auction::name_of(static_cast<auction::WaitReason>(number));
    if (event == Event::task_reassigned)
        return auction::name_of(static_cast<auction::AttemptEnd>(number));
    if (event == Event::lease_ended || event == Event::vote_refused)
        return quorum::name_of(static_cast<quorum::Reason>(number));
    const auto row = std::ranges::find(cause_words, event, &CauseWords::event);
    return row == cause_words.end() ? std::string_view() : word_number(row->words, number);
}

}  // namespace starling::io
