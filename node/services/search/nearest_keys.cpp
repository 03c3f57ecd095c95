#include "node/services/search/nearest_keys.hpp"

#include "base/packed_vectors.hpp"
#include "base/value_codec.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

namespace starling::node {
namespace {

// Rounding errors are nearly independent, so their effect is about 1 / sqrt(dimensions) of its
// bound. An approximate search allows for so many standard deviations.
constexpr double approximate_deviations = 3;

std::size_t unlinked_max(const VectorIndex& index) {
    return std::min<std::size_t>(index.keys().size() / 2, 20'000);
}

}  // namespace

NearestKeys::NearestKeys(const VectorIndex& index, Query query)
    : index_(index), query_(std::move(query)), sketch_(index.sketcher().sketch_of(query_.vector)) {
    // The graph cannot filter, and is of little use while it lacks many rows.
    query_.exact = query_.exact || query_.where || query_.prefix != index.rule().prefix ||
                   index.graph() == nullptr || index.unlinked().size() > unlinked_max(index);
    begin();
}

void NearestKeys::begin() {
    is_scanned_ = false;
    next_row_ = 0;
    next_key_ = query_.prefix;
    caution_ = 1;
    if (query_.exact) return;
    unlinked_.assign(index_.unlinked().begin(), index_.unlinked().end());
    const VectorRule& rule = index_.rule();
    caution_ = std::min(caution_,
                        approximate_deviations / std::sqrt(static_cast<double>(rule.dimensions)));
    worst_proposal_ = std::numeric_limits<double>::infinity();
    for (const std::uint32_t row :
         index_.graph()->near(sketch_.data(), std::max(rule.ef, 2 * query_.k))) {
        worst_proposal_ = std::min(worst_proposal_, consider(row));
    }
}

double NearestKeys::consider(std::uint32_t row) {
    if (index_.key_at(row) == nullptr) return std::numeric_limits<double>::infinity();
    const double bound =
        index_.sketcher().score_bound(index_.sketch_at(row), sketch_.data(), caution_);
    candidates_.emplace(bound, row);
    return bound;
}

bool NearestKeys::scan(SearchBudget& budget) {
    const std::size_t cost = 20 + sketch_.size() / 16;
    if (!query_.exact) {
        for (; next_row_ < unlinked_.size(); ++next_row_) {
            if (!budget.spend(2 * cost)) return false;
            consider(unlinked_[next_row_]);
        }
    } else if (query_.prefix == index_.rule().prefix) {
        for (; next_row_ < index_.rows(); ++next_row_) {
            if (!budget.spend(cost)) return false;
            consider(next_row_);
        }
    } else {
        const VectorIndex::Keys& keys = index_.keys();
        for (auto each = keys.lower_bound(next_key_);
             each != keys.end() && each->first.starts_with(query_.prefix); ++each) {
            if (!budget.spend(4 * cost)) {
                next_key_ = each->first;
                return false;
            }
            consider(each->second);
        }
    }
    return true;
}

std::optional<double> NearestKeys::score_of(const Bytes& stored) const {
    const VectorRule& rule = index_.rule();
    const std::vector<float> vector = stored_vector(stored, rule.field);
    if (vector.size() != rule.dimensions) return std::nullopt;
    if (query_.where && !query_.where->holds(value_from(stored).value_or(Value()))) {
        return std::nullopt;
    }
    return similarity(vector, query_.vector, rule.metric);
}

void NearestKeys::add(Scored scored) {
    best_.insert(std::move(scored));
    if (best_.size() > query_.k) spare_.insert(best_.extract(std::prev(best_.end())));
}

bool NearestKeys::score_candidates(const Read& read, SearchBudget& budget) {
    while (!candidates_.empty()) {
        const auto [bound, row] = candidates_.top();
        if (best_.size() == query_.k && bound < best_.rbegin()->score) break;
        if (!budget.spend(2000)) return false;
        candidates_.pop();
        const std::string* key = index_.key_at(row);
        if (key == nullptr || !key->starts_with(query_.prefix)) continue;  // the row was reused
        const Bytes stored = read(*key);
        budget.spend(stored.size() * (query_.where ? 4 : 1));
        if (const auto score = score_of(stored)) add({*score, *key});
    }
    return true;
}

// Scores the best keys again, and returns whether none of them has changed.
bool NearestKeys::confirm_best(const Read& read) {
    bool is_confirmed = true;
    for (Scored each : std::exchange(best_, {})) {
        const auto score = score_of(read(each.key));
        is_confirmed = is_confirmed && score == each.score;
        if (score) spare_.insert({*score, std::move(each.key)});
    }
    while (best_.size() < query_.k && !spare_.empty()) best_.insert(spare_.extract(spare_.begin()));
    return is_confirmed;
}

std::optional<std::vector<NearestKeys::Scored>> NearestKeys::step(const Read& read,
                                                                  SearchBudget& budget) {
    bool has_old_scores = !best_.empty();
    for (;;) {
        is_scanned_ = is_scanned_ || scan(budget);
        if (!is_scanned_ || !score_candidates(read, budget)) return std::nullopt;
        if (has_old_scores && !confirm_best(read)) continue;
        if (query_.exact || (best_.size() == query_.k && worst_proposal_ < best_.rbegin()->score)) {
            return std::vector<Scored>(best_.begin(), best_.end());
        }
        query_.exact = true;
        has_old_scores = false;
        best_.clear();
        spare_.clear();
        begin();
    }
}

}  // namespace starling::node
