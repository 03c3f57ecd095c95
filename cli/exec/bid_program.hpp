// A program as a worker's bid function: `starling run --bid-with PROGRAM`.
//
//   `bid` event ──payload on standard input──> program ──exit 0: it printed a bid as JSON
//                                                      ──exit 69: it declines; stderr says why
//                                                      ──anything else: the bid has failed
//
// Invariants:
//   I1  At most 64 programs run at a time. A further request waits for one of them to end, or until
//       its time is over.
//   I2  A program is stopped when its bid would be late.
//
// One thread calls begin(); the programs run in threads of their own.
#pragma once

#include "cli/exec/programs.hpp"
#include "server/http/client.hpp"
#include <starling/value.hpp>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace starling::cli {

// EX_UNAVAILABLE of sysexits.h. A task's program declines with it, too.
inline constexpr int exit_declined = 69;

class BidProgram {
public:
    BidProgram(const HttpClient& client, std::vector<std::string> words);
    BidProgram(const BidProgram&) = delete;
    BidProgram& operator=(const BidProgram&) = delete;
    ~BidProgram();  // kills the programs that still run

    void begin(const Value& request);

private:
    using Clock = std::chrono::steady_clock;

    struct Request {
        Value document;
        Clock::time_point until;
    };

    void work();
    void answer(const Request& request);

    const HttpClient& client_;
    Programs programs_;
    std::vector<std::thread> threads_;

    std::mutex lock_;  // of everything below
    std::condition_variable changed_;
    std::deque<Request> waiting_;
    std::size_t idle_ = 0;  // threads
    bool ending_ = false;
};

}  // namespace starling::cli
