#include "auction/listing/search.hpp"

#include "auction/auctions.hpp"
#include "base/limits.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>
#include <vector>

namespace starling::auction {
namespace {

// With the tallies, a result fits into one frame.
constexpr std::size_t found_bytes_max = 112 * 1024;
constexpr std::size_t tallied_groups_max = 4096;
constexpr std::uint32_t earlier_lives_tallied = 4;

// The parts of a task that the filters by names look at, without copies.
struct TaskFacts {
    const TaskId& id;
    std::string_view skill;
    std::string_view key;
    std::string_view agent;
    std::string_view trace;
    const NodeId& announcer;
    const std::vector<Predecessor>& after;
    std::string_view worker{};
    const NodeId* winner = nullptr;
    bool is_stuck = false;
    bool is_diverged = false;
    const WorkerCode* owner = nullptr;  // null: the task has no log
};

TaskFacts facts_of(const TaskView& view) {
    const std::string& key = view.key.empty() ? view.local_key : view.key;
    return {view.id,
            view.skill,
            key,
            view.agent,
            view.trace,
            view.announcer,
            view.after,
            view.worker,
            &view.winner,
            view.is_stuck,
            view.reason == WaitReason::diverged,
            view.log != LogTip{} ? &view.log.binding.ownership.owner : nullptr};
}

TaskFacts facts_of(const Custody& entry) {
    const Record& record = entry.record;
    const TaskSpec& spec = record.spec;
    TaskFacts facts{record.id,  spec.skill,       spec.key,  spec.agent,
                    spec.trace, record.announcer, spec.after};
    if (spec.local_key) facts.key = *spec.local_key;
    if (entry.head != nullptr) facts.owner = &entry.head->ownership.owner;
    if (!entry.accepted || !entry.held) return facts;
    const Outcome& outcome = entry.held->outcome;
    facts.worker = outcome.worker;
    if (outcome.ending == Ending::done) facts.winner = &outcome.executor;
    return facts;
}

// Only its runner counts an unfinished task.
TaskBrief brief_at_runner(const TaskView& view, const NodeId& self) {
    const std::uint32_t group = is_final(view.state)
                                    ? tally_group_of(view.custodians, !view.key.empty())
                                    : tally_group_of({&self, 1}, false);
    return {view.id, view.offered_ms, view.epoch.life(), group, view.state, view.dropped};
}

TaskBrief brief_at_custodian(const Custody& entry, const Members& members, BootTime now) {
    TaskBrief brief = brief_of(entry);
    if (entry.is_suspended()) brief.state = TaskState::waiting;
    brief.is_known = entry.accepted || entry.is_suspended() ||
                     members.is_gone(entry.highest.granter, entry.highest.boot, now);  // I2
    return brief;
}

char folded_letter(char letter) {
    return letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
}

// The trace id of a traceparent, also of one that a node has stored with letters in the place of
// its version. Any other text is its own id.
std::string_view searched_trace(std::string_view trace) {
    const bool is_traceparent = trace.size() == 55 && trace[2] == '-' && trace[35] == '-';
    return is_traceparent ? trace.substr(3, 32) : trace;
}

bool is_at_one_of(const TaskFacts& task, const std::vector<NodeId>& nodes) {
    return std::ranges::any_of(nodes, [&](const NodeId& node) {
        return node == task.announcer || (task.winner != nullptr && node == *task.winner);
    });
}

bool has_searched_text(const TaskFacts& task, const TaskFilter& filter) {
    const std::array names{task.skill, task.key, task.agent, task.worker};
    const auto has_text = [&](std::string_view name) { return contains_folded(name, filter.text); };
    return std::ranges::any_of(names, has_text) || begins_in_hex(task.id.view(), filter.text) ||
           searched_trace(task.trace).starts_with(filter.text) ||
           is_at_one_of(task, filter.text_nodes);
}

bool follows_task(const TaskFacts& task, const TaskId& earlier) {
    const auto parent = parent_in(task.key);
    return (parent && parent->task == earlier) ||
           std::ranges::find(task.after, earlier, &Predecessor::task) != task.after.end();
}

bool has_other_owner(const TaskFacts& task, const std::vector<std::uint64_t>& excepted) {
    return task.owner != nullptr &&
           std::ranges::count(excepted, hash_of_owner(task.skill, *task.owner)) == 0;
}

bool matches_but_for_state(const TaskFacts& task, const TaskFilter& filter) {
    return (filter.skill.empty() || filter.skill == task.skill) &&
           (filter.agent.empty() || filter.agent == task.agent || filter.agent == task.worker) &&
           (filter.trace.empty() || searched_trace(filter.trace) == searched_trace(task.trace)) &&
           (filter.nodes.empty() || is_at_one_of(task, filter.nodes)) &&
           (filter.text.empty() || has_searched_text(task, filter)) &&
           (!filter.is_stuck || task.is_stuck) && (!filter.is_diverged || task.is_diverged) &&
           (!filter.except_owners || has_other_owner(task, *filter.except_owners)) &&
           (filter.follows.is_zero() || follows_task(task, filter.follows));
}

bool has_filter_by_names(const TaskFilter& filter) {
    return !filter.skill.empty() || !filter.agent.empty() || !filter.trace.empty() ||
           !filter.nodes.empty() || !filter.text.empty() || filter.is_stuck || filter.is_diverged ||
           !filter.follows.is_zero() || filter.except_owners;
}

class TaskScan {
public:
    explicit TaskScan(const SearchRequest& request)
        : request_(request),
          limit_(std::clamp<std::size_t>(request.limit, 1, limits::list_entries)),
          filters_names_(has_filter_by_names(request.filter)) {}

    // `whole` is its TaskView or its Custody.
    template <class Whole>
    void add(const TaskBrief& task, const Whole& whole) {
        const ListPlace place = ListPlace::of(request_.newest, task.offered_ms, task.id);
        const bool fits = request_.after < place && !is_past(place) && is_listed(task);
        if (!fits && !request_.counts) return;
        if (filters_names_ && !matches_but_for_state(facts_of(whole), request_.filter)) return;
        if (request_.counts) count(task);
        if (!fits) return;
        places_.insert(place);
        if (places_.size() > limit_ + 1) places_.erase(std::prev(places_.end()));
    }

    // I4
    void omit_finished() { tallies_[static_cast<std::size_t>(TaskState::done)].omit_some(); }

    // I5
    void note_lost_runner() {
        for (const TaskState state : {TaskState::waiting, TaskState::open})
            tallies_[static_cast<std::size_t>(state)].doubt_groups();
    }

    // Whether the page, and the one match that shows that it has a successor, precede this place.
    [[nodiscard]] bool is_past(const ListPlace& place) const {
        return places_.size() > limit_ && *places_.rbegin() < place;
    }

    template <class ViewOf>
    [[nodiscard]] SearchResult result(const ViewOf& view_of_task) const {
        SearchResult result;
        std::size_t bytes = 0;
        ListPlace last = request_.after;
        for (const ListPlace& place : places_) {
            if (result.tasks.size() == limit_ || bytes > found_bytes_max) {
                result.through = last;
                break;
            }
            TaskView view = view_of_task(place.id);
            shorten_for_listing(view);
            bytes += encoded(view).size();
            result.tasks.push_back({std::move(view)});
            last = place;
        }
        if (!request_.counts) return result;
        std::size_t groups_left = tallied_groups_max;
        for (const Tally& tally : tallies_) result.tallies.push_back(tally.packed(groups_left));
        return result;
    }

private:
    [[nodiscard]] bool is_listed(const TaskBrief& task) const {
        const TaskFilter& filter = request_.filter;
        const bool outdates = task.life > 0 && filter.selects(TaskState::dead, false);  // I3
        return filter.states == 0 || outdates ||
               (task.is_known && filter.selects(task.state, task.dropped));
    }

    void count(const TaskBrief& task) {
        const std::uint64_t first_mark = task.id.prefix();
        const std::uint32_t oldest = task.life - std::min(task.life, earlier_lives_tallied);
        for (std::uint32_t life = oldest; life < task.life; ++life) {
            tallies_[tally_of_earlier_lives].add(first_mark + life, 0);
        }
        if (!task.is_known) return;
        const auto tally = task.dropped ? tally_of_dropped : static_cast<std::size_t>(task.state);
        tallies_[tally].add(first_mark + task.life, task.group);
    }

    const SearchRequest& request_;
    std::size_t limit_;
    bool filters_names_;
    std::set<ListPlace> places_;
    std::array<Tally, tally_count> tallies_;
};

// Later rows tend to be newer, so going backwards fills a page of the newest tasks early.
void scan_finished(TaskScan& scan, const Custodian& custodian,
                   const std::map<TaskId, TaskView>& run_here) {
    const auto rows = custodian.finished().rows();
    std::vector<bool> is_run_here(rows.size());
    for (const auto& [task, view] : run_here) {
        const Custody* entry = custodian.find(task);
        if (entry != nullptr && entry->row) is_run_here[*entry->row] = true;
    }
    for (std::size_t left = rows.size(); left > 0; --left) {
        const FinishedTasks::Row& row = rows[left - 1];
        if (row.entry != nullptr && !is_run_here[left - 1]) scan.add(row.brief, *row.entry);
    }
}

// The names of a dormant task are decoded only for a filter that needs them.
// `brief_of_row` gives nothing for a row that another table stands for.
template <class BriefOf>
void scan_dormant(TaskScan& scan, const SearchRequest& request, const TaskRows& dormant,
                  const std::map<TaskId, TaskView>& run_here, const BriefOf& brief_of_row) {
    const bool is_in_order = !request.newest && !request.counts;
    const bool needs_names = has_filter_by_names(request.filter);
    TaskView view;
    auto row = is_in_order ? dormant.rows().upper_bound(request.after.id) : dormant.rows().begin();
    for (; row != dormant.rows().end() && !(is_in_order && scan.is_past({0, row->first})); ++row) {
        const std::optional<TaskBrief> brief = brief_of_row(row->first, row->second);
        if (!brief || run_here.contains(row->first)) continue;
        if (needs_names) view = dormant.view(row->first, {});
        scan.add(*brief, view);
    }
}

// A task that no runner has here is stuck only while it is suspended.
void scan_blocked(TaskScan& scan, const Custodian& custodian, const Members& members,
                  const std::map<TaskId, TaskView>& run_here, BootTime now) {
    const auto add = [&](const TaskBrief& brief) {
        if (!run_here.contains(brief.id)) scan.add(brief, *custodian.view(brief.id, now));
    };
    for (const TaskId& task : custodian.unfinished()) {
        const Custody& entry = custodian.entries().at(task);
        if (entry.is_suspended()) add(brief_at_custodian(entry, members, now));
    }
    for (const auto& [task, row] : custodian.dormant().rows()) {
        if (row.blocked_ms != 0) add(TaskRows::brief_of(task, row));
    }
}

// Of an archived task, only the skill is known without a read.
bool may_match_archived(const Custodian& custodian, const TaskFilter& filter) {
    const TaskArchive& archive = custodian.archive();
    if (archive.rows().empty()) return false;
    if (filter.skill.empty()) return true;
    const Retention::Skills& skills = custodian.finished_use().tasks.skills();
    const auto retained = skills.find(filter.skill);
    const auto is_archived = [&](const auto& each) { return archive.contains(each.second); };
    return retained != skills.end() && std::ranges::any_of(retained->second, is_archived);
}

}  // namespace

ListPlace ListPlace::of(bool newest, std::uint64_t offered_ms, const TaskId& id) {
    return {newest ? latest_ms - std::min(offered_ms, latest_ms) : 0, id};
}

bool contains_folded(std::string_view text, std::string_view part) {
    const auto same = [](char a, char b) { return folded_letter(a) == folded_letter(b); };
    return part.empty() ||
           std::search(text.begin(), text.end(), part.begin(), part.end(), same) != text.end();
}

bool begins_in_hex(ByteView id, std::string_view digits) {
    if (digits.size() > 2 * id.size()) return false;
    const std::string start = to_hex(id.first((digits.size() + 1) / 2));
    return std::equal(digits.begin(), digits.end(), start.begin(),
                      [](char given, char own) { return folded_letter(given) == own; });
}

SearchResult Auctions::search(const SearchRequest& request, BootTime now) const {
    TaskScan scan(request);
    std::map<TaskId, TaskView> run_here;
    for (const TaskView& view : announcer_.views_after({}, ListFilter::all, limits::codec_items)) {
        const auto [known, is_new] = run_here.emplace(view.id, view);
        if (!is_new) merge(known->second, view);
    }
    for (auto& [task, view] : run_here) {
        if (auto kept = custodian_.view(task, now)) merge(view, std::move(*kept));
        scan.add(brief_at_runner(view, members_.self()), view);
    }
    const auto view_of_task = [&](const TaskId& task) {
        const auto own = run_here.find(task);
        if (own != run_here.end()) return own->second;
        TaskView view = custodian_.view(task, now).value_or(TaskView{});
        if (!announcer_.stored().contains(task)) return view;
        TaskView stored = *announcer_.view(task, now);
        if (!view.id.is_zero()) merge(stored, std::move(view));
        return stored;
    };
    if (request.filter.is_diverged) {  // only its runner knows that of a task
        for (const auto& [task, row] : announcer_.stored().rows()) {
            const bool may_be_diverged = row.reason == WaitReason::diverged || row.binding != 0;
            if (!may_be_diverged || run_here.contains(task)) continue;
            scan.add(TaskRows::brief_of(task, row), *announcer_.view(task, now));
        }
        return scan.result(view_of_task);
    }
    if (request.filter.is_stuck) {
        scan_blocked(scan, custodian_, members_, run_here, now);
        return scan.result(view_of_task);
    }
    if (request.counts && may_match_archived(custodian_, request.filter)) scan.omit_finished();
    const auto add_kept = [&](const Custody& entry) {
        const TaskId& task = entry.record.id;
        if (run_here.contains(task) || custodian_.may_be_over(entry, now)) return;
        if (!entry.accepted && announcer_.stored().contains(task)) return;
        const TaskBrief brief = brief_at_custodian(entry, members_, now);
        if (brief.is_known && brief.state == TaskState::open) scan.note_lost_runner();
        scan.add(brief, entry);
    };
    const auto& entries = custodian_.entries();
    if (request.newest || request.counts) {
        for (const TaskId& task : custodian_.unfinished()) add_kept(entries.at(task));
        scan_finished(scan, custodian_, run_here);
    } else {
        auto each = entries.upper_bound(request.after.id);
        for (; each != entries.end() && !scan.is_past({0, each->first}); ++each) {
            add_kept(each->second);
        }
    }
    const TaskRows& dormant = custodian_.dormant();
    const auto brief_of_kept = [&](const TaskId& task, const TaskRows::Row& row) {
        std::optional brief = TaskRows::brief_of(task, row);
        if (row.is_suspended) return brief;
        const NodeId runner = dormant.epoch_of(row).granter;
        brief->state = TaskState::open;
        brief->is_known = members_.is_gone(runner, row.boot, now);  // I2
        if (brief->is_known) scan.note_lost_runner();
        if (runner == members_.self() && !brief->is_known) brief.reset();
        return brief;
    };
    scan_dormant(scan, request, dormant, run_here, brief_of_kept);
    scan_dormant(scan, request, announcer_.stored(), run_here, TaskRows::brief_of);
    return scan.result(view_of_task);
}

}  // namespace starling::auction
