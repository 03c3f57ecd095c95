// The rule of `keep_worker`: while a run may be going on, its coordinator awards the task to no
// other node. A new coordinator offers its epoch to the recorded run, and waits for the answer.
#pragma once

#include "auction/announcer/work.hpp"
#include "auction/task/members.hpp"

#include <optional>

namespace starling::auction {

// Why nobody waits for this node any longer. Nothing: it may still have the run.
[[nodiscard]] std::optional<AttemptEnd> end_of_wait(const Work& work, const NodeId& node,
                                                    const Members& members, BootTime now);

// The award that continues the run which the grants have shown, if that run is to be waited for.
// Its attempt is then closed, because the award opens the next one.
[[nodiscard]] std::optional<Bid> take_kept_run(Work& work, const Members& members, Moment now);

// Whether an award that gets no answer is repeated for `keep_worker`.
[[nodiscard]] bool awaits_kept_winner(const Work& work);

}  // namespace starling::auction
