// The full text of tool results that were too long for a model, until it has read on.
//
// The oldest texts are dropped beyond 64 texts or 64 MiB, but never the newest. Not thread safe.
#pragma once

#include "server/common/random_name.hpp"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <string>
#include <utility>

namespace starling::cli {

class CutResults {
public:
    // Returns the handle of the text.
    [[nodiscard]] std::string keep(std::string text) {
        bytes_ += text.size();
        kept_.push_back({random_name().substr(0, 12), std::move(text)});
        while (kept_.size() > texts_max || (kept_.size() > 1 && bytes_ > bytes_max)) {
            bytes_ -= kept_.front().text.size();
            kept_.pop_front();
        }
        return kept_.back().handle;
    }

    // Null if the text was dropped. Valid until the next keep().
    [[nodiscard]] const std::string* find(const std::string& handle) const {
        const auto found = std::ranges::find(kept_, handle, &Kept::handle);
        return found == kept_.end() ? nullptr : &found->text;
    }

private:
    static constexpr std::size_t texts_max = 64;
    static constexpr std::size_t bytes_max = 64 * 1024 * 1024;

    struct Kept {
        std::string handle;
        std::string text;
    };

    std::deque<Kept> kept_;
    std::size_t bytes_ = 0;
};

}  // namespace starling::cli
