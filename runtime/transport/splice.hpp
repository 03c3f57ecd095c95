// Two TCP connections joined end to end, and the rounds of poll() in which a thread serves them.
//
// Invariants:
//   I1  Nothing blocks. A splice holds at most 32 KiB for each direction, and reads no more until
//       they are written, so the sender feels the receiver's pace.
//   I2  A splice ends when either connection does.
//
// Not thread safe.
#pragma once

#include "base/bytes.hpp"
#include "base/moment.hpp"
#include "runtime/os/descriptor.hpp"

#include <poll.h>

#include <array>
#include <utility>
#include <vector>

namespace starling::io {

class PollRound {
public:
    void ask(int fd, short events) { asked_.push_back({fd, events, 0}); }

    // Waits for the descriptors that were asked for since the last wait.
    void wait(BootTime until);

    [[nodiscard]] short happened(const Descriptor& socket) const;

private:
    std::vector<pollfd> asked_;
    std::vector<pollfd> ready_;  // ordered by descriptor
};

class Splice {
public:
    Splice(Descriptor one, Descriptor other);

    void ask(PollRound& round) const;
    // Returns false when the splice has ended.
    [[nodiscard]] bool pump(const PollRound& round);

private:
    [[nodiscard]] bool pass_on(std::size_t from);

    std::array<Descriptor, 2> ends_;
    std::array<Bytes, 2> unwritten_;  // by the end that it came from
};

// As std::erase_if with the opposite test, but `step` may change each element.
template <class Sequence, class Step>
void keep_going(Sequence& all, Step step) {
    auto kept = all.begin();
    for (auto& each : all) {
        if (!step(each)) continue;
        if (&*kept != &each) std::swap(*kept, each);
        ++kept;
    }
    all.erase(kept, all.end());
}

}  // namespace starling::io
