// A Swap (base/swap.hpp) in a nameless file of the data directory, which is mapped into memory.
//
// The bytes are written with a system call, so a full disk is an ordinary failure and no signal.
// The file is never synced, and ends with clear() or with the process.
//
// Not thread safe.
#pragma once

#include "base/descriptor.hpp"
#include "base/swap.hpp"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace starling::io {

class SwapFile final : public Swap {
public:
    explicit SwapFile(std::string directory) : directory_(std::move(directory)) {}

    ~SwapFile() override { clear(); }

    [[nodiscard]] ByteView keep(ByteView bytes) override;
    void clear() override;

    // The pages that were read no longer count as resident. The views stay valid.
    void page_out() const;

private:
    [[nodiscard]] bool add_window();

    std::string directory_;
    Descriptor file_;
    std::vector<void*> windows_;  // consecutive parts of the file
    std::uint64_t end_ = 0;
};

}  // namespace starling::io
