// Collects a coordinator's responses to local calls, and its reports of setbacks, until the node
// takes them at the end of the step.
//
// Not thread safe.
#pragma once

#include "auction/announcer/work.hpp"
#include "auction/news.hpp"

#include <vector>

namespace starling::auction {

struct Replies {
    std::vector<Acknowledged> acknowledged;
    std::vector<Finished> finished;
    std::vector<CancelAnswer> cancelled;
    std::vector<Setback> setbacks;
    std::vector<Completion> completions;

    void answer_offers(Work& work, AckVerdict verdict = AckVerdict::recorded);
    void expire_calls(Work& work);
    void answer_calls(const Work& work, const Outcome& outcome);
    void report_lost(const Work& work, const Attempt& attempt);
    void report_end(const Work& work, const Outcome& outcome, const NodeId& self);
};

}  // namespace starling::auction
