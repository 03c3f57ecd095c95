// Auctions: what follows from a change of the voters.
#include "auction/auctions.hpp"
#include "auction/auctions_step.hpp"

#include <utility>

namespace starling::auction {

void Auctions::on_seats(Seats seats, Moment now, Effects& out) {
    const bool is_other = seats.number != members_.seats().number;
    members_.set_seats(std::move(seats));
    step(now, out, [&] {
        copying_.on_seats(out);
        if (!is_other) return;
        custodian_.on_seats();
        announcer_.on_seats(now, out);
    });
}

Verdict Auctions::on_tasks_wanted(const NodeId& from, const TasksWanted& message, Moment now,
                                  Effects& out) {
    if (!message.is_page) {
        if (const auto awaited = unless_dormant(message.task, from, message, out)) return *awaited;
    }
    return step(now, out, [&] { return custodian_.on_wanted(from, message, now.boot_time, out); });
}

Verdict Auctions::on_tasks_given(const NodeId& from, const TasksGiven& message, Moment now,
                                 Effects& out) {
    const Verdict verdict =
        step(now, out, [&] { return copying_.on_given(from, message, now, out); });
    for (const auto& [task, waiting] : copying_.take_ready()) ask_again(task, waiting, now, out);
    return verdict;
}

Verdict Auctions::on_tasks_ended(const NodeId& from, const TasksEnded& message, Moment now,
                                 Effects& out) {
    return step(now, out, [&] { return custodian_.on_ended(from, message, now.boot_time, out); });
}

Verdict Auctions::on_ends_confirmed(const NodeId& from, const EndsConfirmed& message, Moment now,
                                    Effects& out) {
    return custodian_.tombstones().on_confirmed(from, message, now.boot_time, out);
}

}  // namespace starling::auction
