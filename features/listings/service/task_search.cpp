#include "features/listings/service/task_search.hpp"

#include "auction/auctions.hpp"
#include "node/kit/public_values.hpp"
#include "node/kit/service_type.hpp"
#include "node/policy/standing_rules.hpp"
#include "node/services/tasks/task_values.hpp"

#include <algorithm>
#include <charconv>
#include <string>
#include <utility>

namespace starling::node {
namespace {

using auction::ListPlace;

constexpr std::size_t node_id_digits_min = 4;  // a shorter word is taken for a name only

// The id of the task, after the time of its offer if the newest come first.
std::string task_cursor_of(const ListPlace& place, bool newest) {
    const std::string time = std::to_string(ListPlace::latest_ms - place.rank) + '-';
    return (newest ? time : "") + place.id.hex();
}

Result<ListPlace> task_place_after(const TaskQuery& query) {
    const std::string& after = query.after;
    if (after.empty()) return ListPlace{};
    if (!query.newest) {
        return detail::task_of(after).map([](const TaskId& id) { return ListPlace{0, id}; });
    }
    const std::size_t dash = std::min(after.find('-'), after.size() - 1);
    std::uint64_t offered_ms = 0;
    const auto [end, error] = std::from_chars(after.data(), after.data() + dash, offered_ms);
    const auto id = TaskId::from_hex(after.substr(dash + 1));
    if (id && error == std::errc{} && end == after.data() + dash) {
        return ListPlace::of(true, offered_ms, *id);
    }
    return failure(ErrorCode::invalid, "invalid",
                   "`after` is not a cursor of a listing with the newest tasks first",
                   "pass the `last` of the previous page, with the same order");
}

std::optional<Error> fault_in_task_filters(const TaskQuery& query) {
    const std::array<std::pair<const char*, std::size_t>, 6> sizes{
        {{"skill", query.skill.size()},
         {"agent", query.agent.size()},
         {"node", query.node.size()},
         {"trace", query.trace.size()},
         {"text", query.text.size()},
         {"task", query.follows.size()}}};
    for (const auto& [name, size] : sizes) {
        if (size <= limits::name_bytes) continue;
        return Error{
            ErrorCode::invalid, "invalid",
            "the " + std::string(name) + " to filter by has " + std::to_string(size) + " bytes",
            "use at most 256 bytes", Changed::no};
    }
    return std::nullopt;
}

void add_named_nodes(auction::TaskFilter& filter, const std::string& word,
                     const gossip::Gossip& gossip) {
    // A node that was removed is no member, but its tasks remain.
    if (const auto id = NodeId::from_hex(word)) filter.nodes.push_back(*id);
    for (const gossip::MemberView& member : gossip.members()) {
        const std::string_view name = member.claim ? member.claim->name : std::string_view();
        const bool has_id =
            word.size() >= node_id_digits_min && auction::begins_in_hex(member.id.view(), word);
        const bool is_named = !word.empty() && (name == word || has_id);
        if (is_named && filter.nodes.size() < limits::page_items) filter.nodes.push_back(member.id);
        const bool has_text = !filter.text.empty() && auction::contains_folded(name, filter.text);
        if (has_text && filter.text_nodes.size() < limits::page_items) {
            filter.text_nodes.push_back(member.id);
        }
    }
}

}  // namespace

// The rounds of two boots differ, so a late response to an earlier boot is ignored.
TaskSearchService::TaskSearchService(const Cores& cores)
    : gossip_(cores.gossip),
      auctions_(cores.auctions),
      ticked_(cores.now),
      last_round_(cores.setup.boot.value << 20U >> 1U) {
    cores.auctions.set_stuck_test([this, &rules = cores.rules](std::string_view skill,
                                                               std::uint64_t blocked_ms,
                                                               BootTime now) {
        const std::uint64_t now_ms = wall_ms(ticked_.wall + (now - ticked_.boot_time));
        return std::cmp_greater_equal(now_ms - std::min(now_ms, blocked_ms),
                                      count_ms(rules.policy().stuck_after(skill)));
    });
}

Result<auction::SearchRequest> TaskSearchService::request_for(const TaskQuery& query) const {
    if (auto fault = fault_in_task_filters(query)) return tl::unexpected(std::move(*fault));
    const auto after = task_place_after(query);
    if (!after) return tl::unexpected(after.error());
    auction::TaskFilter filter{0, query.skill, query.agent, query.trace, {}, query.text};
    filter.is_stuck = query.stuck;
    filter.is_diverged = query.diverged;
    if (!query.follows.empty()) filter.follows = task_named(query.follows);
    if (query.state) filter.states = auction::TaskFilter::bit_of(*query.state);
    for (const TaskState state : query.states) filter.states |= auction::TaskFilter::bit_of(state);
    if (!query.node.empty() || !query.text.empty()) add_named_nodes(filter, query.node, gossip_);
    if (!query.node.empty() && filter.nodes.empty()) {
        return failure(ErrorCode::not_found, "not_found",
                       "no member has the name or id " + query.node,
                       "list the nodes with starling members");
    }
    const auto limit = std::clamp<std::uint32_t>(query.max, 1, limits::list_entries);
    return auction::SearchRequest{std::move(filter), query.newest, *after, limit, query.counts};
}

void TaskSearchService::on(CallId call, const TaskSearchAsk& ask, const Turn& turn) {
    auto request = request_for(ask.query);
    if (!request) return turn.out.answer(call, Failed{request.error()});
    request->filter.except_owners = ask.except_owners;
    if (searches_.size() >= searches_max) return turn.out.answer(call, too_many_calls());
    begin_round(
        {.call = call, .request = *request, .max = request->limit, .has_counts = request->counts},
        turn);
}

void TaskSearchService::on_call_ended(CallId call) {
    std::erase_if(searches_, [&](const auto& each) { return each.second.call == call; });
}

void TaskSearchService::begin_round(Search search, const Turn& turn) {
    const auction::Members& members = auctions_.members();
    const std::vector<NodeId> nearest = members.nearest({}, limits::nodes_asked);
    std::set<NodeId> nodes(nearest.begin(), nearest.end());
    for (const NodeId& voter : members.custodians_of_key({})) {
        if (members.is_alive(voter)) nodes.insert(voter);
    }
    search.partial = search.partial || members.count() > nodes.size();
    search.survey = {
        gossip_, std::move(nodes), {answer_within, answer_within / 3}, turn.now.boot_time};
    search.survey.send_due(TasksSought{++last_round_, search.request}, turn);
    searches_.emplace(last_round_, std::move(search));
}

void TaskSearchService::on(const NodeId& from, const TasksSought& sought, const Turn& /*turn*/) {
    const bool is_queued = std::ranges::any_of(scans_, [&](const auto& each) {
        return each.first == from && each.second.round == sought.round;
    });
    if (!is_queued && scans_.size() < searches_max) scans_.emplace_back(from, sought);
}

void TaskSearchService::on(const NodeId& from, const TasksFound& found, const Turn& turn) {
    const auto known = searches_.find(found.round);
    if (known == searches_.end() || !known->second.survey.accepts(from)) return;
    Search& search = known->second;
    const auction::SearchResult& result = found.result;
    for (const auction::FoundTask& task : result.tasks) {
        const auto [kept, is_new] = search.views.emplace(task.view.id, task.view);
        if (!is_new) merge(kept->second, task.view);
    }
    if (result.through && search.request.after < *result.through) {
        search.through = std::min(search.through.value_or(*result.through), *result.through);
    }
    for (std::size_t i = 0; i < std::min(result.tallies.size(), search.sums.size()); ++i) {
        search.sums[i].add(result.tallies[i]);
    }
    if (search.survey.silent().empty()) end_round(found.round, turn);
}

TaskPage TaskSearchService::page_of(const Search& search) {
    const auction::SearchRequest& request = search.request;
    std::map<ListPlace, const auction::TaskView*> ordered;
    for (const auto& [id, view] : search.views) {
        const ListPlace place = ListPlace::of(request.newest, view.offered_ms, id);
        const bool is_inside = request.after < place && place <= search.through.value_or(place);
        if (is_inside && request.filter.selects(view.state, view.dropped)) ordered[place] = &view;
    }
    TaskPage page;
    page.partial = search.partial;
    page.more = search.through.has_value();
    std::size_t bytes = 0;
    for (const auto& [place, view] : ordered) {
        if (page.tasks.size() == search.max || bytes > limits::page_bytes) {
            page.more = true;
            break;
        }
        page.tasks.push_back(info_of(*view));
        bytes += encoded(Ok{page.tasks.back()}).size();
        page.last = task_cursor_of(place, request.newest);
    }
    return page;
}

TaskCounts TaskSearchService::counts_of(Search& search) {
    TaskCounts counts{.exact = !search.partial};
    const std::array by_state{&counts.waiting, &counts.open, &counts.awarded,  &counts.running,
                              &counts.done,    &counts.dead, &counts.cancelled};
    search.sums[static_cast<std::size_t>(TaskState::open)].remove(
        search.sums[static_cast<std::size_t>(TaskState::waiting)]);  // I5 of the search
    for (std::size_t i = 0; i < auction::tally_of_earlier_lives; ++i) {
        auction::TallySum& sum = search.sums[i];
        sum.remove(search.sums[auction::tally_of_earlier_lives]);
        if (i < by_state.size()) *by_state[i] = sum.count();
        counts.total += sum.count();
        counts.exact = counts.exact && sum.is_exact();
    }
    return counts;
}

void TaskSearchService::end_round(std::uint64_t round, const Turn& turn) {
    Search search = std::move(searches_.at(round));
    searches_.erase(round);
    search.partial = search.partial || !search.survey.silent().empty();
    TaskPage page = page_of(search);
    if (page.tasks.empty() && search.through) {  // I2
        search.request.after = *search.through;
        search.request.limit = limits::list_entries;
        search.request.counts = false;
        search.through.reset();
        search.views.clear();
        return begin_round(std::move(search), turn);
    }
    if (search.has_counts) page.counts = counts_of(search);
    turn.out.answer(search.call, Ok{std::move(page)});
}

void TaskSearchService::on_tick(const Turn& turn) {
    ticked_ = turn.now;
    if (!scans_.empty()) {  // I3
        const auto& [from, sought] = scans_.front();
        turn.out.send(
            from, TasksFound{sought.round, auctions_.search(sought.request, turn.now.boot_time)});
        scans_.pop_front();
    }
    for (auto each = searches_.begin(); each != searches_.end();) {
        auto& [round, search] = *each++;
        search.survey.send_due(TasksSought{round, search.request}, turn);
        if (search.survey.is_over(turn.now.boot_time)) end_round(round, turn);
    }
}

std::optional<BootTime> TaskSearchService::next_deadline() const {
    if (!scans_.empty()) return BootTime{};  // at once
    std::optional<BootTime> next;
    for (const auto& [round, search] : searches_)
        next = earlier(next, search.survey.next_deadline());
    return next;
}

STARLING_REGISTER_SERVICE(TaskSearchService)

}  // namespace starling::node
