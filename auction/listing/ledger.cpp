#include "auction/listing/ledger.hpp"

#include "base/limits.hpp"
#include "base/rng.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

// A watch asks so many again and again, as long as they know the task.  Others ask more: where the
// mesh has grown since, its custodians are not the nearest any more.
constexpr std::size_t nearest_watched = 16;

// Rounds in which everybody answered and nobody knew the task: it was forgotten long ago.
constexpr std::size_t unknown_rounds = 20;

}  // namespace

Ledger::Ledger(const Members& members, const Timing& timing, std::uint64_t seed)
    : members_(members), timing_(timing), last_request_(draw(seed, 4, 0) >> 1U) {}

AskVerdict Ledger::inquire(Purpose purpose, CallId call, const TaskId& task, Moment now,
                           Effects& out) {
    Inquiry inquiry;
    inquiry.purpose = purpose;
    inquiry.call = call;
    inquiry.task = task;
    return begin(std::move(inquiry), now, out);
}

AskVerdict Ledger::cancel(const Cancellation& asked, const TaskId& task, Moment now, Effects& out) {
    Inquiry inquiry;
    inquiry.purpose = Purpose::cancel;
    inquiry.call = asked.call;
    inquiry.task = task;
    inquiry.cancellation = asked;
    return begin(std::move(inquiry), now, out);
}

AskVerdict Ledger::list(CallId call, const ListRequest& request, Moment now, Effects& out) {
    Inquiry inquiry;
    inquiry.purpose = Purpose::list;
    inquiry.call = call;
    inquiry.list = request;
    const auto most = static_cast<std::uint32_t>(limits::list_entries);
    inquiry.list.limit = std::clamp(request.limit, 1U, most);
    return begin(std::move(inquiry), now, out);
}

void Ledger::forget(CallId call) {
    for (const auto& [request, inquiry] : inquiries_) {
        if (inquiry.call == call) timers_.clear(request);
        if (inquiry.call == call) watches_.erase({inquiry.task, request});
    }
    std::erase_if(inquiries_, [&](const auto& each) { return each.second.call == call; });
}

void Ledger::forget_watch(CallId call, const TaskId& task) {
    auto watch = watches_.lower_bound({task, 0});
    for (; watch != watches_.end() && watch->first == task; ++watch) {
        if (inquiries_.at(watch->second).call != call) continue;
        timers_.clear(watch->second);
        inquiries_.erase(watch->second);
        watches_.erase(watch);
        return;
    }
}

AskVerdict Ledger::begin(Inquiry inquiry, Moment now, Effects& out) {
    const bool watch = inquiry.purpose == Purpose::watch;
    const std::size_t others = inquiries_.size() - watches_.size();
    if (watch ? watches_.size() >= limits::tasks_watched : others >= limits::inquiries) {
        return AskVerdict::overloaded;
    }
    admit(std::move(inquiry), now, out);
    return AskVerdict::asked;
}

void Ledger::admit(Inquiry inquiry, Moment now, Effects& out) {
    const std::uint64_t request = ++last_request_;
    if (inquiry.purpose == Purpose::watch) watches_.emplace(inquiry.task, request);
    inquiries_.emplace(request, std::move(inquiry));
    ask_around(request, now, out);
}

void Ledger::keep_watching(CallId call, const TaskId& task, Moment now, Effects& out) {
    Inquiry inquiry;
    inquiry.purpose = Purpose::watch;
    inquiry.call = call;
    inquiry.task = task;
    admit(std::move(inquiry), now, out);
}

void Ledger::look_again(const TaskId& task, BootTime now) {
    auto watch = watches_.lower_bound({task, 0});
    for (; watch != watches_.end() && watch->first == task; ++watch) {
        inquiries_.at(watch->second).resting = true;
        timers_.set(watch->second, now);
    }
}

void Ledger::ask_around(std::uint64_t request, Moment now, Effects& out) {
    Inquiry& inquiry = inquiries_.at(request);
    const bool watch = inquiry.purpose == Purpose::watch;
    const bool few = watch && (inquiry.rounds == 0 || inquiry.view);
    std::size_t most = few ? nearest_watched : limits::nodes_asked;
    if (inquiry.purpose == Purpose::handlers) most = members_.count();
    inquiry.too_many_nodes = !watch && members_.count() > most;
    inquiry.resting = false;
    inquiry.asked.clear();
    inquiry.answered.clear();
    for (const NodeId& node : members_.nearest(inquiry.task, most)) ask(request, node, out);
    // Tasks with a key are with the voters, and no id says whether it is of one.
    for (const NodeId& node : members_.custodians_of_key(inquiry.task)) {
        if (members_.is_alive(node) && !inquiry.asked.contains(node)) ask(request, node, out);
    }
    // A task with a local key is only with the node where it was offered.
    if (!inquiry.asked.contains(members_.self())) ask(request, members_.self(), out);
    // Five of the eight round trips are for dials, whose responses a watch gets in its next round.
    const Duration linked_within = std::max(timing_.answer_within * 3 / 8, timing_.watch_cap);
    const Duration within = timing_.answer_within;
    timers_.set(request, now.boot_time + (watch ? std::min(within, linked_within) : within));
}

void Ledger::ask(std::uint64_t request, const NodeId& node, Effects& out) {
    Inquiry& inquiry = inquiries_.at(request);
    inquiry.asked.insert(node);
    Query query{.request = request, .task = {}, .after = {}};
    if (inquiry.purpose == Purpose::list) {
        query.after = inquiry.list.after;
        query.filter = inquiry.list.filter;
        query.limit = inquiry.list.limit;
    } else {
        query.task = inquiry.task;
        query.watches = inquiry.purpose == Purpose::watch;
        query.seeks_handlers = inquiry.purpose == Purpose::handlers;
        query.wants_head = inquiry.purpose == Purpose::head;
        query.wants_spending = inquiry.purpose == Purpose::spending;
    }
    out.send(node, query);
}

Verdict Ledger::on_answer(const NodeId& from, const QueryAnswer& message, Moment now,
                          Effects& out) {
    const auto known = inquiries_.find(message.request);
    if (known == inquiries_.end()) return Verdict::too_late;
    Inquiry& inquiry = known->second;
    if (!inquiry.asked.contains(from)) return Verdict::not_invited;
    if (tells_end(inquiry, message)) {
        inquiry.view = message.views.front();
        end(message.request, now);
        return Verdict::done;
    }
    if (inquiry.resting) return Verdict::too_late;
    if (!inquiry.answered.insert(from).second) return Verdict::repeated;
    if (inquiry.purpose == Purpose::list) {
        take_page(inquiry, message);
    } else {
        for (const TaskView& view : message.views) {
            if (view.id != inquiry.task) continue;
            if (inquiry.view) {
                merge(*inquiry.view, view);
            } else {
                inquiry.view = view;
            }
        }
        if (message.record && message.record->id == inquiry.task)
            take_record(inquiry, *message.record);
        inquiry.has_handlers = inquiry.has_handlers || message.has_handlers;
        if (message.head != nullptr && message.head->outranks(inquiry.head.get()))
            inquiry.head = message.head;
        for (const TaskId& subtask : message.subtasks) {
            if (inquiry.subtasks.size() < limits::task_steps) inquiry.subtasks.insert(subtask);
        }
        // Who runs it knows more than its custodians.
        if (inquiry.view && !is_final(inquiry.view->state)) {
            const NodeId& runner = inquiry.view->epoch.granter;
            const bool ask_it = members_.is_alive(runner) && !inquiry.asked.contains(runner);
            if (ask_it) ask(message.request, runner, out);
        }
        // A voter that has not copied the tasks counts like one that is away.
        if (message.more && members_.is_seated(from)) {
            inquiry.asked.erase(from);
            inquiry.answered.erase(from);
        }
    }
    if (inquiry.answered.size() == inquiry.asked.size()) end(message.request, now);
    return Verdict::done;
}

// Unasked, from the runner.  One that gave the task up may say so while another one tries it again:
// that it is dead counts from the runner that is known.
bool Ledger::tells_end(const Inquiry& inquiry, const QueryAnswer& message) {
    if (inquiry.purpose != Purpose::watch || message.views.size() != 1) return false;
    const TaskView& view = message.views.front();
    const bool is_late = (view.state == TaskState::dead || view.is_shelved) &&
                         (!inquiry.view || view.epoch.life() < inquiry.view->epoch.life());
    return view.id == inquiry.task && view.source == Source::runner && is_final(view.state) &&
           !is_late;
}

// Only a majority of the custodians has the source of an offer that joined the task.
void Ledger::take_record(Inquiry& inquiry, Record record) {
    if (!inquiry.record) {
        inquiry.record = std::move(record);
        return;
    }
    if (inquiry.record->home < record.home) std::swap(*inquiry.record, record);
    add_sources(inquiry.record->spec, record.spec.sources);
}

void Ledger::take_page(Inquiry& inquiry, const QueryAnswer& message) {
    for (const TaskView& view : message.views) {
        const auto [known, fresh] = inquiry.views.emplace(view.id, view);
        if (!fresh) merge(known->second, view);
    }
    if (!message.more || message.views.empty()) return;
    const TaskId last = message.views.back().id;
    inquiry.complete_to = inquiry.complete_to ? std::min(*inquiry.complete_to, last) : last;
}

void Ledger::end(std::uint64_t request, Moment now) {
    Inquiry& inquiry = inquiries_.at(request);
    const auto answers_of = [&](const std::vector<NodeId>& nodes) {
        std::size_t count = 0;
        for (const NodeId& node : nodes) count += inquiry.answered.count(node);
        return count;
    };
    // Dead members are not asked, so only a quorum of the voters shows that a task is missing.
    const Seats& seats = members_.seats();
    const bool has_all = inquiry.answered.size() == inquiry.asked.size() &&
                         (inquiry.view || answers_of(seats.seated) >= seats.majority());
    const bool partial = !has_all || inquiry.too_many_nodes;
    const auto& record = inquiry.record;
    const bool by_majority =
        record ? answers_of(record->custodians) >= record->majority() : has_all && !inquiry.view;
    switch (inquiry.purpose) {
        case Purpose::show:
        case Purpose::handlers:
        case Purpose::head:
        case Purpose::spending:
            shown_.push_back({inquiry.call, inquiry.task, inquiry.view, partial, inquiry.record,
                              by_majority, inquiry.has_handlers, inquiry.head,
                              std::vector(inquiry.subtasks.begin(), inquiry.subtasks.end())});
            break;
        case Purpose::list:
            end_list(inquiry);
            break;
        case Purpose::cancel:
            end_cancel(inquiry, partial);
            break;
        case Purpose::watch:
            if (!end_watch(inquiry, partial)) {
                const std::size_t repeats = std::max<std::size_t>(inquiry.rounds, 1) - 1;
                inquiry.resting = true;
                timers_.set(request, now.boot_time +
                                         doubled(timing_.watch_base, repeats, timing_.watch_cap));
                return;
            }
            watches_.erase({inquiry.task, request});
            break;
    }
    timers_.clear(request);
    inquiries_.erase(request);
}

void Ledger::end_list(const Inquiry& inquiry) {
    Listed listed{.call = inquiry.call, .views = {}, .last = {}};
    listed.partial = inquiry.answered.size() < inquiry.asked.size() || inquiry.too_many_nodes;
    listed.more = inquiry.complete_to.has_value();
    for (const auto& [task, view] : inquiry.views) {
        if (inquiry.complete_to && task > *inquiry.complete_to) break;  // I2
        const bool fits = passes(view, inquiry.list.filter);
        if (fits && listed.views.size() == inquiry.list.limit) {
            listed.more = true;
            break;
        }
        if (fits) listed.views.push_back(view);
        listed.last = task;
    }
    listed_.push_back(std::move(listed));
}

void Ledger::end_cancel(const Inquiry& inquiry, bool partial) {
    if (inquiry.view && is_final(inquiry.view->state)) {
        const auto verdict = inquiry.view->state == TaskState::cancelled ? CancelVerdict::cancelled
                                                                         : CancelVerdict::too_late;
        const TaskView& view = *inquiry.view;
        const auto local_key = inquiry.record ? inquiry.record->spec.local_key : std::nullopt;
        cancelled_.push_back({inquiry.call, inquiry.task, verdict, outcome_of(view),
                              view.custodians, view.skill, local_key.value_or(view.key)});
    } else if (inquiry.record) {
        to_cancel_.emplace_back(inquiry.cancellation, *inquiry.record);
    } else {
        const auto verdict = partial ? CancelVerdict::no_quorum : CancelVerdict::not_found;
        cancelled_.push_back({inquiry.call, inquiry.task, verdict, {}});
    }
}

bool Ledger::end_watch(Inquiry& inquiry, bool partial) {
    ++inquiry.rounds;
    if (inquiry.view && is_final(inquiry.view->state)) {
        finished_.push_back(
            {inquiry.call, inquiry.task, outcome_of(*inquiry.view), inquiry.view->custodians});
        return true;
    }
    if (inquiry.view || partial || inquiry.rounds < unknown_rounds) return false;
    Outcome outcome;
    outcome.ending = Ending::dead;
    outcome.reason = "unknown: no custodian knows the task";
    finished_.push_back({inquiry.call, inquiry.task, outcome});
    return true;
}

void Ledger::on_tick(Moment now, Effects& out) {
    while (const auto request = timers_.take_due(now.boot_time)) {
        const Inquiry& inquiry = inquiries_.at(*request);
        const NodeId& self = members_.self();
        // If even its own response is late, this node has stalled, so the others get more time.
        if (inquiry.resting || (inquiry.asked.contains(self) && !inquiry.answered.contains(self))) {
            ask_around(*request, now, out);
        } else {
            end(*request, now);
        }
    }
}

}  // namespace starling::auction
