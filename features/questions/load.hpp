// Agents that ask humans (starling/question.hpp). Two hosts ask under one id and a third waits. Two
// people answer at the same moment, often near the deadline, or the question is withdrawn or left.
//
// Invariants:
//   questions_end_once         every node and client sees the same end of a question; an accepted
//                              answer is that end, and a refused one is not
//   questions_take_their_time  no question expires by elapsed time before its time has passed
//   questions_end              a stored question ends on every node, and its waiters are notified
//
// Not thread safe.
#pragma once

#include "features/questions/calls.hpp"
#include "sim/clients/paced_load.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace starling::sim {

class QuestionLoad final : public PacedLoad {
public:
    QuestionLoad(const LoadSetup& setup, Findings& findings);

    void on_answer(std::uint32_t host, CallId call, ByteView body, bool last,
                   Duration now) override;
    void on_crash(std::uint32_t host) override;
    void conclude(Duration now) override;

private:
    enum class Deed : std::uint8_t { ask, wait, answer, withdraw, last_look, probe };

    struct Step {
        Deed deed{};
        std::size_t question = 0;
        std::uint32_t host = 0;
        std::string person{};
    };

    struct Asked {
        Duration at{};
        Duration within{};
        std::optional<Duration> stored_at{};  // when a client first saw it
        std::optional<HumanQuestion> end{};
        std::set<std::string> refused{};       // people whose answer changed nothing
        std::set<std::uint32_t> unfinished{};  // hosts that showed no end in the survey
    };

    void work(Duration now, Clients& clients) override;
    void survey(Duration now, Clients& clients) override;

    [[nodiscard]] std::optional<Duration> next_timer() const override { return first_of(steps_); }

    void begin(std::uint64_t number, Duration now, std::uint32_t hosts);
    void carry_out(const Step& step);
    [[nodiscard]] Bytes request_of(const Step& step) const;
    void take_end(const Step& step, const HumanQuestion& shown, Duration now);
    void check_end(std::size_t number, Duration now);

    std::vector<Asked> questions_;
    std::multimap<Duration, Step> steps_;
    std::map<CallKey, Step> waiting_;
    std::set<std::uint32_t> with_quorum_;  // hosts that reached one in the survey
};

}  // namespace starling::sim
