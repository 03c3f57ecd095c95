// Clients that fill every pool of a mesh whose policy makes the pools tiny.
//
//   tasks    two batches fill each node's pool, and each task waits for a subtask of its skill
//   events   a group has no consumer until the mesh heals, and its events outgrow the log
//   keys     several hosts set and patch a few documents under a prefix that is on the disk
//
// Finished tasks leave the memory of their voters, and their keys are then offered again. The load
// replaces the policy, so its plan has no other client that does.
//
// Invariants, at the end of a run:
//   accepted_work_ends    every acknowledged task is known and has ended, or tasks still end
//   losses_are_reported   the group has handled each acknowledged event, or a gap event counts it
//   disk_values_agree     every node reads the same documents, and none has lost a field
//
// Not thread safe.
#pragma once

#include "node/calls/groups.hpp"
#include "node/calls/state.hpp"
#include "sim/clients/worker_load.hpp"
#include "sim/plan/plan.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::sim {

class WallLoad final : public WorkerLoad {
public:
    WallLoad(const LoadSetup& setup, const Plan& plan, Findings& findings);

    void conclude(Duration now) override;

private:
    void add_task(std::uint64_t number) override;
    void on_news(std::uint32_t host, const node::AssignmentNews& news) override;
    void drop_runs(std::uint32_t host) override;
    void survey(Duration now, Clients& clients) override;

    void apply_policy();
    void offer_batch();
    void offer(std::uint32_t host, const std::string& key);
    void await_subtask(std::uint32_t host, const Award& award);
    void finish(std::uint32_t host, const Award& award);
    void give_back(std::uint32_t host, const Award& award);
    void keep_consumer();
    void on_delivery(std::uint32_t host, const GroupWork& work);
    void publish(std::uint32_t host, std::uint64_t number);
    void change_document(std::uint32_t host, std::uint64_t number);

    void check_tasks(Duration now);
    void check_events(Duration now);
    void check_documents(Duration now);

    Duration patience_;
    bool forgets_a_disk_;

    std::uint64_t batches_ = 0;
    std::map<std::string, std::string> keys_;  // of the acknowledged tasks, by id
    std::set<std::string> ended_;              // ids whose result has counted
    std::vector<std::string> done_keys_;
    std::map<std::string, std::string> unfinished_;  // at the survey, and why
    Duration progress_at_{};

    std::optional<CallKey> consumer_;
    bool has_group_ = false;
    std::map<std::uint64_t, std::string> published_;  // the versions, by number
    std::set<std::uint64_t> handled_;
    std::map<std::string, std::uint64_t> gaps_;  // the counts, by the id of the gap event
    Duration delivered_at_{};

    std::map<std::string, std::map<std::uint32_t, Result<Value>>> documents_;  // at the survey
};

}  // namespace starling::sim
