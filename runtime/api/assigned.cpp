#include "runtime/api/assigned.hpp"

#include "node/kit/public_values.hpp"

#include <optional>
#include <utility>

namespace starling::detail {
namespace {

std::string name_of(const Award& award) {
    return award.task + " " + award.epoch;
}

StopMarks::Mark new_mark() {
    return std::make_shared<std::atomic<TaskStop>>(TaskStop::none);
}

// A reader ignores the fields that it does not know, so these two decode node::AssignmentNews
// without the task's payload and steps.
struct AssignmentHeading {
    Award award;

    STARLING_FIELDS(award)
};

struct NewsHeading {
    AssignmentHeading assignment;
    TaskStop stop{};
    std::optional<BidRequest> bid_request{};

    STARLING_FIELDS(assignment, stop, bid_request)
};

}  // namespace

void StopMarks::hear(ByteView item) {
    Decoder decoder;
    const auto told = node::answer_from<NewsHeading>(decoder, item);
    if (!told || told->bid_request) return;
    const std::string name = name_of(told->assignment.award);
    const std::scoped_lock held(lock_);
    if (told->stop == TaskStop::none) {
        // Those whose Task is gone are of interest to nobody.
        std::erase_if(entries_, [](const auto& each) {
            return each.second.taken && each.second.mark.use_count() == 1;
        });
        entries_[name] = {new_mark()};
    } else if (const auto known = entries_.find(name); known != entries_.end()) {
        *known->second.mark = told->stop;
    }
}

StopMarks::Mark StopMarks::take(const Award& award) {
    const std::scoped_lock held(lock_);
    const auto known = entries_.find(name_of(award));
    if (known == entries_.end()) return new_mark();
    known->second.taken = true;
    return known->second.mark;
}

void StopMarks::clear() {
    const std::scoped_lock held(lock_);
    entries_.clear();
}

}  // namespace starling::detail
