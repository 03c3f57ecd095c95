// An index in memory of the node's replicas of questions: their order, size and age.
//
// Invariants:
//   I1  A listing costs time for its page, and for the entries that its filters skip.
//   I2  Retention is that of decisions: 400 days, and less as all questions approach 64 MiB. An
//       ended question stays for at least an hour, whatever the wall clock says.
//
// Not thread safe.
#pragma once

#include "features/questions/service/question_record.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace starling::node {

class QuestionIndex {
public:
    static constexpr Duration least_retention = std::chrono::hours{1};

    struct Item {
        std::uint64_t asked_ms = 0;
        std::string to{};
        std::size_t bytes = 0;
        std::uint64_t overdue_ms = 0;  // its time is over when this node's wall clock shows this
        BootTime elapsed{};            // the question has certainly had its time by then
        std::optional<std::uint64_t> ended_ms{};
        BootTime end_seen{};
        QuestionState state{};
    };

    // `is_live`: this node saw the question arrive, and did not read it at a start.
    const Item& note(const QuestionRecord& record, std::size_t bytes, bool is_live, Moment now);
    // Returns whether the question was known.
    bool forget(const std::string& id);

    [[nodiscard]] const Item* find(const std::string& id) const;

    // The time and id of each open question.
    [[nodiscard]] const auto& open_ones() const { return open_; }

    // The page without its questions, and their ids. Error: question_malformed for a bad query.
    struct Listed {
        QuestionPage page;
        std::vector<std::string> ids;
    };

    [[nodiscard]] Result<Listed> list(const QuestionQuery& query) const;

    [[nodiscard]] std::vector<std::string> past_retention(Moment now) const;

    [[nodiscard]] bool has_ended() const { return !ended_.empty(); }

    [[nodiscard]] bool is_full() const;

private:
    using Order = std::set<std::pair<std::uint64_t, std::string>>;  // by time, then id

    [[nodiscard]] const Order& order_for(const QuestionQuery& query) const;

    std::map<std::string, Item> items_;
    Order all_;
    Order open_;
    Order due_;    // the open ones, by Item::overdue_ms
    Order ended_;  // by the time of their end
    std::uint64_t bytes_ = 0;
};

}  // namespace starling::node
