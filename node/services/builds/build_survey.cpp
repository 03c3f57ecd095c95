#include "node/services/builds/build_survey.hpp"

#include "auction/steps/builds.hpp"
#include "node/calls/listings.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace starling::node {
namespace {

constexpr Duration owners_counted_for = std::chrono::milliseconds{1500};
constexpr std::size_t owner_pages_counted = 400;

class OpenSurvey : public std::enable_shared_from_this<OpenSurvey> {
public:
    OpenSurvey(ServiceCalls& calls, SurveyPlan plan, BootTime now)
        : calls_(calls), plan_(std::move(plan)), until_(now + owners_counted_for) {}

    void list_agents(const std::string& after) {
        calls_.ask(AgentsAsk{after, plan_.skill},
                   [self = shared_from_this()](const Result<AgentPage>& page, const Turn& turn) {
                       if (self->goes_on(page, turn)) self->on_agents(*page, turn);
                   });
    }

private:
    template <class Page>
    [[nodiscard]] bool goes_on(const Result<Page>& page, const Turn& turn) {
        if (!plan_.is_wanted()) return false;
        if (!page) plan_.then(tl::unexpected(page.error()), turn);
        if (page && page->partial) found_.has_all_builds = found_.has_all_counts = false;
        return page.has_value();
    }

    void add_worker(const std::string& agent, const WorkerInfo& worker) {
        if (!plan_.skill.empty() && worker.skill != plan_.skill) return;
        SkillBuilds& builds = found_.skills[worker.skill];
        builds.has_workers = true;
        if (worker.build.empty()) return;
        const WorkerCode code{worker.build, auction::cut_text(agent), worker.revision};
        const auto known = std::ranges::find(builds.attached, code, &AttachedBuild::code);
        if (known == builds.attached.end()) {
            builds.attached.push_back({code, worker.attached_ms});
        } else if (worker.attached_ms != 0 &&
                   (known->since_ms == 0 || worker.attached_ms < known->since_ms)) {
            known->since_ms = worker.attached_ms;
        }
    }

    void on_agents(const AgentPage& page, const Turn& turn) {
        for (const AttachedAgent& agent : page.agents) {
            for (const WorkerInfo& worker : agent.workers) add_worker(agent.agent, worker);
        }
        if (page.more) return list_agents(page.last);
        for (auto& [skill, builds] : found_.skills) {
            std::stable_sort(builds.attached.begin(), builds.attached.end(),
                             [](const auto& a, const auto& b) { return a.since_ms > b.since_ms; });
        }
        if (plan_.states.empty()) return plan_.then(found_, turn);
        list_tasks({});
    }

    void list_tasks(const std::string& after) {
        calls_.ask(TaskSearchAsk{{.after = after, .states = plan_.states, .skill = plan_.skill},
                                 std::vector(excepted_.begin(), excepted_.end())},
                   [self = shared_from_this()](const Result<TaskPage>& page, const Turn& turn) {
                       if (self->goes_on(page, turn)) self->on_tasks(*page, turn);
                   });
    }

    void on_tasks(const TaskPage& page, const Turn& turn) {
        const bool is_late = ++pages_ >= owner_pages_counted || turn.now.boot_time >= until_;
        for (const TaskInfo& task : page.tasks) {
            SkillBuilds& builds = found_.skills[task.skill];
            const WorkerCode owner = task.owner.value_or(WorkerCode{});
            std::uint64_t& count = builds.owners[owner];
            const bool is_ignored = plan_.ignores(builds, task.skill, owner);
            if (!is_ignored && plan_.counts(builds, task)) ++count;
            if ((is_ignored || is_late) && excepted_.size() < limits::page_items)  // I1
                excepted_.insert(auction::hash_of_owner(task.skill, owner));
        }
        if (is_late && page.more) found_.has_all_counts = false;
        if (page.more && (!is_late || plan_.needs_all_builds)) return list_tasks(page.last);
        if (page.more) found_.has_all_builds = false;
        plan_.then(found_, turn);
    }

    ServiceCalls& calls_;
    SurveyPlan plan_;
    BootTime until_;
    BuildSurvey found_;
    std::set<std::uint64_t> excepted_;
    std::size_t pages_ = 0;
};

}  // namespace

void survey_builds(ServiceCalls& calls, SurveyPlan plan, const Turn& turn) {
    std::make_shared<OpenSurvey>(calls, std::move(plan), turn.now.boot_time)->list_agents({});
}

}  // namespace starling::node
