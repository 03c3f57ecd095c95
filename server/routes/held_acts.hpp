// Acts of agents without a program around them: a model begins one with one call and ends it with
// another.
//
//   begin ──lease act/KEY──> held under a handle ──end──> written, gone
//                                   └──its session ends, or the lease is lost──> gone, unfinished
//
// Not thread safe: everything in the thread that polls the node.
#pragma once

#include <starling/node.hpp>

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>

namespace starling::cli {

class HeldActs {
public:
    static constexpr std::size_t acts_max = 256;

    struct Held {
        std::string session{};
        std::string key{};
        std::string what{};
        std::optional<Watch> watch{};  // of the lease
        bool has_begun = false;
    };

    [[nodiscard]] bool is_full() const { return acts_.size() >= acts_max; }

    void add(const std::string& handle, Held held) { acts_.emplace(handle, std::move(held)); }

    // Null: there is none.
    [[nodiscard]] Held* find(const std::string& handle) {
        const auto found = acts_.find(handle);
        return found == acts_.end() ? nullptr : &found->second;
    }

    void end(const std::string& handle) { acts_.erase(handle); }

    void end_session(const std::string& session) {
        std::erase_if(acts_, [&](const auto& each) { return each.second.session == session; });
    }

private:
    std::map<std::string, Held> acts_;
};

}  // namespace starling::cli
