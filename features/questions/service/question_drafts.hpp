// Answers that were given without a quorum.
//
// A draft is an eventually consistent value under a reserved key, so it survives a restart and
// reaches the other nodes when the partition heals. It decides nothing until somebody sends it
// again. A question has one draft: the last.
//
// Not thread safe.
#pragma once

#include "crdt/store.hpp"
#include "features/questions/calls.hpp"
#include "node/kit/turn.hpp"

#include <optional>
#include <string>

namespace starling::node {

class QuestionDrafts {
public:
    explicit QuestionDrafts(crdt::Store& store) : store_(store) {}

    // Returns whether the store took it.
    [[nodiscard]] bool save(const std::string& id, const QuestionReply& reply, const Turn& turn);
    [[nodiscard]] std::optional<QuestionReply> find(const std::string& id, const Turn& turn);

    void remove(const std::string& id, const Turn& turn);
    // The same if this node saved it, so that not every node writes the removal.
    void remove_own(const std::string& id, const Turn& turn);

private:
    [[nodiscard]] std::optional<crdt::View> view_of_draft(const std::string& id, const Turn& turn);

    crdt::Store& store_;
};

}  // namespace starling::node
