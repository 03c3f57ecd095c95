// The entry points of Auctions that concern skills with a limit or a pause.
#include "auction/auctions.hpp"
#include "auction/auctions_step.hpp"

namespace starling::auction {

void Auctions::set_gated(const std::string& skill, bool is_gated, Moment now, Effects& out) {
    step(now, out, [&] {
        announcer_.set_gated(skill, is_gated, now, out);
        announcer_.start_quote_rounds(now, out);
    });
}

void Auctions::set_permit(const TaskId& task, Permit permit, Moment now, Effects& out) {
    step(now, out, [&] {
        announcer_.set_permit(task, permit, now, out);
        announcer_.start_quote_rounds(now, out);
    });
}

void Auctions::revoke(const Award& award, Moment now, Effects& out) {
    step(now, out, [&] { participant_.revoke(award, now, out); });
}

}  // namespace starling::auction
