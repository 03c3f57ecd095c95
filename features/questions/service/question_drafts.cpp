#include "features/questions/service/question_drafts.hpp"

#include "node/kit/public_values.hpp"
#include "node/kit/strict_records.hpp"
#include "node/kit/undecodable.hpp"
#include "node/services/state/state_operations.hpp"

#include <utility>

namespace starling::node {
namespace {

struct StoredDraft {
    QuestionReply reply;

    STARLING_FIELDS(reply)
};

std::string draft_key(const std::string& id) {
    return "starling/question-draft/" + id;
}

bool write_draft(crdt::Store& store, const WriteStep& step, const Turn& turn) {
    return store.write({operation_of(step)}, {}, turn.neighbours, turn.now, turn.out).has_value();
}

}  // namespace

bool QuestionDrafts::save(const std::string& id, const QuestionReply& reply, const Turn& turn) {
    if (view_of_draft(id, turn) && !find(id, turn)) return false;
    return write_draft(store_, WriteStep::set(draft_key(id), packed_record(StoredDraft{reply})),
                       turn);
}

std::optional<crdt::View> QuestionDrafts::view_of_draft(const std::string& id, const Turn& turn) {
    auto views = store_.read(draft_key(id), turn.out);
    return views.empty() ? std::nullopt : std::optional(std::move(views.front()));
}

std::optional<QuestionReply> QuestionDrafts::find(const std::string& id, const Turn& turn) {
    const auto view = view_of_draft(id, turn);
    if (!view) return std::nullopt;
    auto stored = unpacked_record<StoredDraft>(detail::unpacked(view->value));
    if (!stored) log_undecodable(view->key, turn.out);
    return stored ? std::optional(std::move(stored->reply)) : std::nullopt;
}

void QuestionDrafts::remove(const std::string& id, const Turn& turn) {
    if (find(id, turn)) write_draft(store_, WriteStep::del(draft_key(id)), turn);
}

void QuestionDrafts::remove_own(const std::string& id, const Turn& turn) {
    const auto view = view_of_draft(id, turn);
    if (view && view->version.origin.node == store_.origin().node) remove(id, turn);
}

}  // namespace starling::node
