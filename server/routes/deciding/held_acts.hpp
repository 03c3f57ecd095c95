// The acts and claims of models. A model begins one with one tool call and ends it with another, so
// the server keeps its stream open in between.
//
//   waiting ──acquired──> held under a handle ──ended, or its session ends──> gone
//      └── refused, or the caller left ──> gone    └── lost: kept, so that its end can say so
//
// This table is lost with the node. So the model's host gets a ticket for each lock, with which its
// next request resumes the lock.
//
// Not thread safe: everything in the thread that polls the node.
#pragma once

#include <starling/node.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace starling::cli {

class HeldActs {
public:
    static constexpr std::size_t acts_max = 256;

    enum class Stage : std::uint8_t { waiting, held, lost };

    struct Held {
        std::string session{};
        std::string key{};  // of an act; empty for a claim
        std::optional<Watch> watch{};
        Stage stage = Stage::waiting;
    };

    // Forgets lost locks if there is no other room. Returns false if there is none at all.
    [[nodiscard]] bool add(const std::string& handle, Held held) {
        if (acts_.size() >= acts_max) {
            std::erase_if(acts_, [](const auto& each) { return each.second.stage == Stage::lost; });
        }
        return acts_.size() < acts_max && acts_.emplace(handle, std::move(held)).second;
    }

    // Null if there is none.
    [[nodiscard]] Held* find(const std::string& handle) {
        const auto found = acts_.find(handle);
        return found == acts_.end() ? nullptr : &found->second;
    }

    void end(const std::string& handle) {
        if (acts_.erase(handle) == 0) return;
        ended_.push_back(handle);
        if (ended_.size() > acts_max) ended_.pop_front();
    }

    // A request that was sent before the end of a lock still has its ticket.
    [[nodiscard]] bool knows(const std::string& handle) const {
        return acts_.contains(handle) || std::ranges::find(ended_, handle) != ended_.end();
    }

    void end_session(const std::string& session) {
        std::erase_if(acts_, [&](const auto& each) { return each.second.session == session; });
    }

private:
    std::map<std::string, Held> acts_;
    std::deque<std::string> ended_;
};

}  // namespace starling::cli
