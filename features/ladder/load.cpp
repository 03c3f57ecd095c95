#include "features/ladder/load.hpp"

#include "features/questions/calls.hpp"
#include "node/calls/policy.hpp"

#include <algorithm>
#include <utility>

namespace starling::sim {
namespace {

constexpr const char* escalations_end_once = "escalations_end_once";
constexpr const char* escalations_agree = "escalations_agree";
constexpr const char* resolutions_lose_none = "resolutions_lose_no_write";

constexpr std::uint64_t conflict_pace_stream = 0x6c616400ULL << 32U;
constexpr std::uint64_t conflict_choice_stream = 0x6c616401ULL << 32U;
constexpr Duration conflict_round = std::chrono::milliseconds{700};
constexpr Duration conflict_thought_max = std::chrono::milliseconds{400};
constexpr std::string_view judged_prefix = "ladder/judged/";
constexpr std::string_view asked_prefix = "ladder/asked/";

Value ladder_policy() {
    Value::Map judged{{"negotiate", "500ms"}, {"arbiter", "judge"}, {"arbiter_within", "2s"}};
    Value::Map asked = judged;
    asked["escalate"] = "human";
    const Value::Map records{{std::string(judged_prefix), Value::Map{{"conflicts", judged}}},
                             {std::string(asked_prefix), Value::Map{{"conflicts", asked}}}};
    return Value::Map{{"records", records}};
}

void add_elements(std::set<Bytes>& all, const Value& list) {
    if (const auto* elements = list.as<Value::List>()) all.merge(ordered(*elements));
}

Value union_of_conflict(const Value& request) {
    std::set<Bytes> all;
    for (std::size_t place = 0; !request["values"][place].is_null(); ++place) {
        add_elements(all, request["values"][place]["value"]);
    }
    Value::List list;
    for (const Bytes& each : all) list.push_back(detail::unpacked(each));
    return list;
}

}  // namespace

ConflictLoad::ConflictLoad(const LoadSetup& setup, Findings& findings)
    : PacedLoad(setup, findings, Pace(setup, conflict_pace_stream)),
      rng_(setup.seed, conflict_choice_stream) {
    if (setup.rate == 0) return;
    expect({escalations_end_once, escalations_agree, resolutions_lose_none});
    timers_.emplace(setup.from, [this](Duration now) { round(now); });
}

template <class Ask, class Use>
bool ConflictLoad::ask(std::uint32_t host, const Ask& request, Use then) {
    const auto call = clients_->call(host, node::request_bytes(request));
    if (!call) return false;
    calls_[{host, *call}] = [this, then = std::move(then)](ByteView body, Duration now) {
        const auto answer = node::answer_from<typename Ask::Answer>(decoder_, body);
        if (answer) then(*answer, now);
    };
    return true;
}

std::uint32_t ConflictLoad::any_host() {
    return static_cast<std::uint32_t>(rng_.below(clients_->hosts()));
}

void ConflictLoad::work(Duration now, Clients& /*clients*/) {
    while (!timers_.empty() && timers_.begin()->first <= now) {
        timers_.extract(timers_.begin()).mapped()(now);
    }
    while (is_due(now)) {
        const std::uint64_t number = pace_.take();
        const std::string key =
            std::string(number % 2 == 0 ? judged_prefix : asked_prefix) + std::to_string(number);
        for (const char* agent : {"ann", "bob"}) write(key, agent, true);
        if (rng_.chance(1, 3)) write(key, "cid", true);  // who has no handler
    }
}

void ConflictLoad::round(Duration now) {
    if (!has_policy_ && now < setup_.until) {
        const WriteStep step = node::policy_replacement(ladder_policy());
        ask(any_host(), node::WriteAsk{{step}},
            [this](const Written&, Duration) { has_policy_ = true; });
    }
    std::uint32_t place = 0;
    for (const char* agent : {"ann", "bob", "judge", "judge"}) {
        serve(place++ % clients_->hosts(), agent);
    }
    list(any_host(), {}, false);
    if (now + conflict_round >= setup_.survey_at) return;
    timers_.emplace(now + conflict_round, [this](Duration later) { round(later); });
}

void ConflictLoad::serve(std::uint32_t host, const std::string& agent) {
    if (serving_.contains({host, agent})) return;
    const auto take = [this, host, agent](const Consultation& request, Duration now) {
        if (request.phase != ConsultPhase::asked) return;
        timers_.emplace(now + rng_.between({}, conflict_thought_max), [=, this](Duration later) {
            choose(host, agent, request);
            const Value& key = request.data["key"];
            const auto judged = judged_.find(key.is_null() ? "" : *key.as<std::string>());
            const bool may_overwrite = judged != judged_.end() && !judged->second.is_overwritten;
            if (may_overwrite && later < setup_.until && rng_.chance(1, 4)) {
                write(judged->first, "dan", false);
            }
        });
    };
    if (ask(host, node::ConsultServeAsk{{agent, "conflict"}}, take)) serving_.emplace(host, agent);
}

// A blind write fails if its node has any value of the key, so it replaces nothing.
void ConflictLoad::write(const std::string& key, const std::string& agent, bool is_blind) {
    WriteStep step = WriteStep::set(key, Value::List{agent});
    if (is_blind) step.if_version = "";
    const bool is_judged = key.starts_with(judged_prefix);
    if (is_judged) judged_[key].is_overwritten = judged_[key].is_overwritten || !is_blind;
    ++counts_.edits;
    ask(any_host(), node::WriteAsk{{step}, {.agent = agent, .local = true}},
        [=, this](const Written& written, Duration now) {
            if (is_judged && now <= setup_.until) judged_[key].versions[agent] = written.version;
        });
}

void ConflictLoad::choose(std::uint32_t host, const std::string& agent,
                          const Consultation& request) {
    const auto* key = request.data["key"].as<std::string>();
    Value choice;
    if (key != nullptr && key->starts_with(judged_prefix)) {
        const bool cooperates = agent == "judge" || rng_.chance(2, 3);
        choice = cooperates ? union_of_conflict(request.data) : Value(agent);
    }
    ask(host, node::ConsultAnswerAsk{request.id, choice}, [](const node::Done&, Duration) {});
}

void ConflictLoad::list(std::uint32_t host, EscalationQuery query, bool is_survey) {
    const node::EscalationsAsk request{query};
    ask(host, request,
        [=, this, query = std::move(query)](const EscalationPage& page, Duration now) {
            for (const Escalation& each : page.escalations) {
                note(host, each, now);
                const bool is_open = each.state == EscalationState::open;
                if (is_survey && !is_open) surveyed_ends_[host].insert(each.id);
                if (is_open && !each.question.empty() && now < setup_.until) intervene(each);
            }
            if (page.more) return list(host, {query.key, {}, page.last}, is_survey);
            if (is_survey) wholly_surveyed_.insert(host);
        });
}

void ConflictLoad::note(std::uint32_t host, const Escalation& escalation, Duration now) {
    if (escalation.state == EscalationState::open) return;
    End end{{}, now};
    Writer out(end.shown);
    write_field(out, escalation);
    const End& first = ends_.try_emplace(escalation.id, end).first->second;
    findings_.looked(escalations_end_once);
    if (first.shown != end.shown)
        findings_.violated(escalations_end_once, {now, host, escalation.key});
}

void ConflictLoad::intervene(const Escalation& escalation) {
    if (rng_.chance(1, 3)) {
        ask(any_host(), node::QuestionAnswerAsk{escalation.question, {"ann", "eva"}},
            [](const HumanQuestion&, Duration) {});
    }
    for (const char* person : {"eva", "max"}) {
        if (rng_.chance(1, 3)) continue;
        const std::uint32_t host = any_host();
        ask(host, node::ConflictResolveAsk{escalation.key, {{}, Value(person), person}},
            [this, host, key = escalation.key](const Written&, Duration) {
                list(host, {key}, false);
            });
    }
    if (rng_.chance(1, 3)) write(escalation.key, "dan", false);
}

void ConflictLoad::survey(Duration /*now*/, Clients& clients) {
    for (std::uint32_t host = 0; host < clients.hosts(); ++host) list(host, {}, true);
    for (auto& entry : judged_) {
        const std::string& key = entry.first;
        JudgedKey& judged = entry.second;
        ask(0, node::ContestsAsk{key, {}, 1}, [&key, &judged](const ContestPage& page, Duration) {
            ++judged.looks;
            if (page.contests.empty() || page.contests.front().key != key) return;
            for (const Rival& each : page.contests.front().values)
                add_elements(judged.found, each.value);
        });
        ask(0, node::GetAsk{key, {}}, [&judged](const EntryPage& page, Duration) {
            ++judged.looks;
            for (const Entry& each : page.entries) add_elements(judged.found, each.value());
        });
    }
}

void ConflictLoad::on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                             Duration now) {
    const auto found = calls_.find({host, call});
    if (found == calls_.end()) return;
    const Then then = found->second;
    if (last) calls_.erase(found);
    then(body, now);
}

void ConflictLoad::on_crash(std::uint32_t host) {
    drop_calls(calls_, host);
    std::erase_if(serving_, [&](const auto& each) { return each.first == host; });
}

void ConflictLoad::conclude(Duration now) {
    for (const std::uint32_t host : wholly_surveyed_) {
        for (const auto& [id, end] : ends_) {
            if (end.seen > setup_.until) continue;
            findings_.looked(escalations_agree);
            if (!surveyed_ends_[host].contains(id))
                findings_.violated(escalations_agree, {now, host, id});
        }
    }
    for (const auto& [key, judged] : judged_) {
        for (const auto& [agent, version] : judged.versions) {
            const bool is_replaced = judged.is_overwritten && agent != "dan";
            if (judged.looks < 2 || is_replaced || setup_.may_be_gone(version)) continue;
            findings_.looked(resolutions_lose_none);
            if (judged.found.contains(value_bytes(agent))) continue;
            findings_.violated(resolutions_lose_none, {now, 0, (key + " lacks ").append(agent)});
        }
    }
}

}  // namespace starling::sim
