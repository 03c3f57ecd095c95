// Runs the demo's agents on a dev mesh, each in its own thread with its own connection.
//
// Invariants:
//   I1  An agent whose node dies starts again when the node is back.
//   I2  No thread outlives the stage.
//
// Not thread safe. The narrator is called from the agents' threads.
#pragma once

#include "cli/demo/orders.hpp"
#include "cli/demo/story_agent.hpp"
#include "cli/local_nodes.hpp"
#include <starling/node.hpp>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

namespace starling::cli::demo {

inline constexpr std::size_t stage_nodes = 5;

// Applies the story's policy and creates its budgets.
[[nodiscard]] Result<void> prepare_story(const DevMesh& mesh, std::chrono::milliseconds pace);

class Stage {
public:
    using Narrator = std::function<void(const std::string& line)>;

    // The mesh must have stage_nodes nodes.
    Stage(DevMesh mesh, std::chrono::milliseconds pace, Narrator narrator);
    ~Stage();
    Stage(const Stage&) = delete;
    Stage& operator=(const Stage&) = delete;

    // Kills the next node in turn, which restarts after `down`. It spares the first node, which
    // commands use by default, and does nothing while another node is down.
    void kill_node(std::chrono::milliseconds down);

private:
    using Maker = std::function<std::unique_ptr<Agent>(const Role& role)>;

    void start(const std::string& name, std::size_t number, const Maker& make);
    void perform(const Role& role, const DevNode& home, const Maker& make);
    void run_agent(Node& node, Agent& agent);
    void narrate_once(const std::string& line);
    void congest() const;

    DevMesh mesh_;
    std::chrono::milliseconds pace_;
    Narrator narrator_;
    std::uint64_t next_order_ = first_order;  // only the shop's thread uses it
    std::size_t kills_ = 0;

    std::mutex mutex_;  // guards the next three
    bool is_stopping_ = false;
    std::deque<std::string> narrated_;  // the newest lines
    std::set<Node*> connections_;
    std::condition_variable stopping_;
    std::vector<std::thread> threads_;
};

}  // namespace starling::cli::demo
