#include "features/causes/service/why_inquiry.hpp"

#include "base/characters.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "features/causes/calls.hpp"
#include "node/kit/carried_causes.hpp"
#include "node/kit/key_records.hpp"
#include "node/kit/public_values.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <tuple>
#include <utility>

namespace starling::node {
namespace {

using StepList = std::vector<const GatheredStep*>;

constexpr int why_rounds_max = 16;
constexpr std::size_t asked_at_once = 64;  // more would make most filters match
constexpr std::size_t missing_shown = 100;
constexpr std::size_t explanation_bytes = 220U << 10U;

std::uint64_t steps_apart(const GatheredStep& a, const GatheredStep& b) {
    return std::max(a.at_us, b.at_us) - std::min(a.at_us, b.at_us);
}

bool is_newer_step(const GatheredStep* a, const GatheredStep* b) {
    return std::tie(a->at_us, a->kind, a->id) > std::tie(b->at_us, b->kind, b->id);
}

// A key outlives its stories, so only its newest step is a target.
bool is_step_on_key(StepKind kind) {
    return kind == StepKind::write || kind == StepKind::erase || kind == StepKind::read ||
           kind == StepKind::act || kind == StepKind::act_end || kind == StepKind::conflict ||
           kind == StepKind::resolve;
}

// The earlier step that this one names without its trace, or 0.
StepId continued_by(const GatheredStep& step) {
    const auto link = std::ranges::find(step.causes, TraceId{}, &Cause::trace);
    return link == step.causes.end() ? 0 : link->step;
}

// The steps that another call may continue: with an answer, a settlement, a ballot, the end of a
// claim, or the cancellation of a task that has no result. The steps of a transaction without a
// cause share no trace, so they are found in the same way.
std::vector<StepId> open_ended_steps(std::span<const GatheredStep* const> steps) {
    std::set<std::string_view> finished;
    for (const GatheredStep* step : steps) {
        if (step->kind == StepKind::result) finished.insert(step->subjects.front());
    }
    std::vector<StepId> open;
    for (const GatheredStep* step : steps) {
        const StepKind kind = step->kind;
        const bool is_open =
            kind == StepKind::question || kind == StepKind::reserve || kind == StepKind::vote ||
            (kind == StepKind::act && step->name == claim_step_name) ||
            (is_transaction_step(*step) && step->causes.empty()) ||
            (kind == StepKind::offer && !finished.contains(step->subjects.front()));
        if (is_open) open.push_back(step->id);
    }
    return open;
}

// A step that continues an earlier one and has no other cause is shown in the trace of that one.
TraceId shown_trace_of(const GatheredStep& step, const GatheredSteps& all) {
    const GatheredStep* first = &step;
    if (step.kind == StepKind::decision && !step.causes.empty()) {
        first = all.find(step.causes.front().step);  // the last ballot
    }
    const bool is_alone = first != nullptr && first->causes.size() == 1;
    const GatheredStep* earlier = is_alone ? all.find(continued_by(*first)) : nullptr;
    return earlier == nullptr ? step.trace : earlier->trace;
}

// The live value of a key keeps the agent, reason and cause of its write.
template <class Live>
GatheredStep rebuilt_write(const std::string& key, const Live& live) {
    const Cause cause = cause_in(shown_trace(live.author.trace, 0).carried);
    GatheredStep step;
    step.kind = StepKind::write;
    step.id = write_step_id(live.version);
    step.trace = cause_after(cause, step.id).trace;
    step.at_us = live.time.ms() * 1000;
    if (cause.step != 0) step.causes.push_back(cause);
    step.agent = live.author.agent;
    step.subjects = {key};
    step.reason = live.author.reason;
    step.node = live.version.origin.node;
    step.source = StepSource::record;
    return step;
}

// The id of the step of a change, or 0. Of a strict key, the history identifies only deletions, and
// its version 0 is the cleanup that follows one.
StepId step_of_change(const std::string& key, const PastChange& change) {
    if (const auto dot = detail::version_of(change.version)) {
        return write_step_id({{dot->node, dot->boot}, dot->counter});
    }
    std::uint64_t agreed = 0;
    std::from_chars(change.version.data(), change.version.data() + change.version.size(), agreed);
    if (agreed == 0 || change.action != WriteAction::erase) return 0;
    return step_id(StepKind::erase, std::string_view(key), agreed);
}

// The history keeps the agent, reason and trace of a change, but not its direct cause.
GatheredStep rebuilt_change(const std::string& key, const PastChange& change) {
    GatheredStep step;
    step.kind = change.action == WriteAction::erase ? StepKind::erase : StepKind::write;
    step.id = step_of_change(key, change);
    step.trace = cause_after(change.trace, step.id).trace;
    step.at_us = change.written_ms * 1000;
    step.agent = change.agent;
    step.subjects = {key};
    step.reason = change.reason;
    if (change.action == WriteAction::remove) {
        step.detail = "without " + value_in_brief(change.value);
    }
    step.node = NodeId::from_hex(change.node).value_or(NodeId{});
    step.source = StepSource::record;
    return step;
}

// The earliest step whose causes are all listed comes next. A cycle is broken at its earliest step.
std::vector<std::size_t> causal_order_of(const StepList& steps) {
    using Place = std::tuple<bool, std::uint64_t, StepKind, std::size_t>;
    std::map<StepId, std::size_t> places;
    for (std::size_t at = 0; at < steps.size(); ++at) places[steps[at]->id] = at;
    std::vector<std::size_t> awaited(steps.size());
    std::vector<std::vector<std::size_t>> effects(steps.size());
    const auto place_of = [&](std::size_t at) {
        const bool waits = STARLING_MUTANT(384, awaited[at] != 0, false);
        return Place{waits, steps[at]->at_us, steps[at]->kind, at};
    };
    std::set<Place> left;
    for (std::size_t at = 0; at < steps.size(); ++at) {
        for (const Cause& cause : steps[at]->causes) {
            if (!places.contains(cause.step)) continue;
            effects[places[cause.step]].push_back(at);
            ++awaited[at];
        }
        left.insert(place_of(at));
    }
    std::vector<std::size_t> order;
    while (!left.empty()) {
        order.push_back(std::get<3>(*left.begin()));
        left.erase(left.begin());
        for (const std::size_t effect : effects[order.back()]) {
            if (left.erase(place_of(effect)) == 0) continue;
            --awaited[effect];
            left.insert(place_of(effect));
        }
    }
    return order;
}

std::vector<std::string> missing_causes_of(const StepList& steps, const GatheredSteps& all) {
    std::set<std::string> missing;
    for (const GatheredStep* step : steps) {
        for (const Cause& cause : step->causes) {
            if (all.find(cause.step) != nullptr || missing.size() == missing_shown) continue;
            missing.insert(step_hex(cause.step));
        }
    }
    return {missing.begin(), missing.end()};
}

std::size_t encoded_size_of(const CauseStep& step) {
    Bytes bytes;
    Writer out(bytes);
    write_field(out, step);
    return bytes.size();
}

}  // namespace

WhyInquiry::WhyInquiry(WhyQuery query, std::span<const crdt::View> live, StepId write)
    : query_(std::move(query)), write_(write), named_(cause_in(query_.thing)) {
    const auto digits = from_hex(query_.thing);
    if (digits && digits->size() == sizeof(StepId)) named_.step = load_u64(*digits);
    for (const crdt::View& view : live) {
        if (view.siblings.empty()) live_.push_back(rebuilt_write(view.key, view));
        if (view.type == crdt::Type::agreed && view.value.empty() && !live_.empty()) {
            live_.back().kind = StepKind::erase;
            live_.back().id = step_id(StepKind::erase, std::string_view(view.key), view.agreed);
        }
        has_set_ = has_set_ || view.type == crdt::Type::set;
        for (const auto& sibling : view.siblings) live_.push_back(rebuilt_write(view.key, sibling));
    }
    if (write_ != 0) std::erase_if(live_, [&](const auto& step) { return step.id != write_; });
}

bool WhyInquiry::needs_history() const {
    const std::string& key = query_.thing;
    const bool may_be_key = key.size() <= limits::key_bytes && key.find('\0') == std::string::npos;
    return may_be_key && has_steps(key) && (live_.empty() || (has_set_ && write_ == 0));
}

void WhyInquiry::take_history(const HistoryPage& page) {
    history_since_ms_ = page.since_ms;
    for (const PastChange& change : page.changes) {
        const StepId id = step_of_change(query_.thing, change);
        // Only a removal from a set can be newer than the live value.
        if (std::ranges::find(live_, id, &GatheredStep::id) != live_.end()) return;
        const bool removes =
            change.action == WriteAction::erase || change.action == WriteAction::remove;
        if (id == 0 || (write_ == 0 ? !removes : id != write_)) continue;
        live_ = {rebuilt_change(query_.thing, change)};
        return;
    }
}

void WhyInquiry::ask_for(StepQuery& query, StepId id) {
    if (id == 0 || query.ids.size() == asked_at_once) return;
    if (asked_ids_.insert(id).second) query.ids.push_back(id);
}

void WhyInquiry::ask_for(StepQuery& query, const TraceId& trace) {
    if (trace.is_zero() || query.traces.size() == asked_at_once) return;
    if (asked_traces_.insert(trace).second) query.traces.push_back(trace);
}

StepQuery WhyInquiry::first_query() {
    StepQuery query{.subject = query_.thing};
    ask_for(query, write_);
    for (const GatheredStep& step : live_) {
        ask_for(query, step.id);
        ask_for(query, step.trace);
    }
    if (live_.empty() && write_ == 0) {
        ask_for(query, named_.step);
        ask_for(query, named_.trace);
    }
    return query;
}

void WhyInquiry::choose_targets(GatheredSteps& all) {
    Steps about;
    Steps of_trace;
    for (const auto& [id, step] : all.steps) {
        const bool is_about = std::ranges::find(step.subjects, query_.thing) != step.subjects.end();
        if (is_about) about.push_back(&step);
        if (step.trace == named_.trace) of_trace.push_back(&step);
    }
    std::ranges::sort(about, is_newer_step);
    for (const GatheredStep& live : live_) {
        if (STARLING_MUTANT(385, true, false)) all.steps.emplace(live.id, live);
        targets_.push_back(live.id);
    }
    if (write_ != 0) {
        choose_version(all);
    } else if (!live_.empty()) {
        // A conflict or an act that is newer than the value is what the key waits for.
        const GatheredStep* newest = about.empty() ? nullptr : about.front();
        const bool is_open = newest != nullptr && newest->at_us >= live_.front().at_us &&
                             (newest->kind == StepKind::conflict || newest->kind == StepKind::act);
        if (is_open) targets_.insert(targets_.begin(), newest->id);
    } else if (!about.empty()) {
        if (was_deleted_later(*about.front())) return;
        if (is_step_on_key(about.front()->kind)) about.resize(1);
        for (const GatheredStep* step : about) targets_.push_back(step->id);
    } else if (all.find(named_.step) != nullptr) {
        targets_.push_back(named_.step);
    } else if (!of_trace.empty()) {
        targets_.push_back((*std::ranges::min_element(of_trace, is_newer_step))->id);
    }
}

void WhyInquiry::choose_version(const GatheredSteps& all) {
    const GatheredStep* write = all.find(write_);
    if (write == nullptr) return;
    targets_ = {write_};
    if (std::ranges::find(write->subjects, query_.thing) != write->subjects.end()) return;
    targets_.clear();
    refusal_ = Error{
        ErrorCode::invalid, "invalid",
        "'" + printable(query_.version) + "' is not a version of '" + printable(query_.thing) + "'",
        "give a version from `starling history --json` of that key", Changed::no};
}

// The key is not live, so a write from before its history was followed by a deletion that is lost.
bool WhyInquiry::was_deleted_later(const GatheredStep& step) const {
    return step.kind == StepKind::write && step.name != register_step_name &&
           step.at_us / 1000 < history_since_ms_;
}

WhyInquiry::Steps WhyInquiry::main_steps(const GatheredSteps& all) const {
    Steps main;
    std::set<StepId> seen;
    const auto visit = [&](StepId id) {
        const GatheredStep* step = all.find(id);
        if (step != nullptr && seen.insert(id).second) main.push_back(step);
    };
    for (const StepId target : targets_) visit(target);
    for (std::size_t at = 0; at < main.size(); ++at) {
        const GatheredStep* step = main[at];
        for (const Cause& cause : step->causes) visit(cause.step);
    }
    return main;
}

WhyInquiry::Steps WhyInquiry::story(const GatheredSteps& all, const Steps& main) const {
    std::set<StepId> listed;
    std::set<TraceId> traces;
    for (const GatheredStep* step : main) {
        listed.insert(step->id);
        traces.insert(step->trace);
        for (const Cause& cause : step->causes) traces.insert(cause.trace);
    }
    const auto is_in_story = [&](const GatheredStep* step) {
        return step != nullptr && traces.contains(step->trace);
    };
    Steps others;
    for (const auto& [id, step] : all.steps) {
        const bool belongs = is_in_story(&step) || is_in_story(all.find(continued_by(step)));
        if (belongs && !listed.contains(id)) others.push_back(&step);
    }
    std::ranges::sort(others, {}, [&](const GatheredStep* step) {
        return std::tuple(step->kind != StepKind::trace || is_transaction_step(*step),
                          steps_apart(*step, *main.front()), step->id);
    });
    others.insert(others.begin(), main.begin(), main.end());
    return others;
}

StepQuery WhyInquiry::next(GatheredSteps& all) {
    if (++rounds_ == 1) return first_query();
    if (rounds_ == 2) choose_targets(all);
    StepQuery query;
    const Steps main = main_steps(all);
    for (const GatheredStep* step : main) {
        ask_for(query, step->trace);
        for (const Cause& cause : step->causes) {
            if (all.find(cause.step) == nullptr) ask_for(query, cause.step);
            ask_for(query, cause.trace);
        }
    }
    const Steps steps = story(all, main);
    const auto shown = std::span(steps).first(std::min<std::size_t>(steps.size(), query_.limit));
    for (const StepId step : open_ended_steps(shown)) ask_for(query, sequels_of(step));
    for (const GatheredStep* step : shown) {
        for (const crdt::Dot& dot : step->lacked) {
            if (all.find(write_step_id(dot)) == nullptr) ask_for(query, write_step_id(dot));
        }
    }
    if (query.is_empty() || (rounds_ <= why_rounds_max && main.size() <= query_.limit))
        return query;
    all.truncated = true;
    return {};
}

Explanation WhyInquiry::answer(const GatheredSteps& all, const gossip::Gossip& members) const {
    Steps main = main_steps(all);
    Steps steps = story(all, main);
    std::vector<CauseStep> shown;
    std::size_t bytes = 0;
    for (const GatheredStep* step : steps) {
        CauseStep next = shown_step(*step, all, members);
        next.trace = shown_trace_of(*step, all).hex();
        next.main = shown.size() < main.size();
        bytes += encoded_size_of(next);
        if (shown.size() == query_.limit || bytes > explanation_bytes) break;
        shown.push_back(std::move(next));
    }
    Explanation explanation;
    explanation.thing = shown_step_text(query_.thing);
    explanation.truncated = all.truncated || shown.size() < steps.size();
    explanation.since_ms = all.since_ms;
    steps.resize(shown.size());
    // A store counts from its first flush, which follows its first step.
    for (const GatheredStep* step : steps) {
        if (step->source == StepSource::record) continue;
        explanation.since_ms = std::min(explanation.since_ms, step->at_us / 1000);
    }
    if (!shown.empty()) explanation.target = shown.front().id;
    for (const std::size_t at : causal_order_of(steps)) {
        explanation.steps.push_back(std::move(shown[at]));
    }
    main.resize(std::min(main.size(), steps.size()));
    explanation.missing = missing_causes_of(main, all);
    return explanation;
}

}  // namespace starling::node
