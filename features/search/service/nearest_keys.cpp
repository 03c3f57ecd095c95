#include "features/search/service/nearest_keys.hpp"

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

constexpr std::size_t shortlist_spare_rows = 256;  // beyond twice k
constexpr std::uint32_t rows_prefetched = 8;
constexpr double no_bound = -std::numeric_limits<double>::infinity();

std::size_t unlinked_max(const VectorIndex& index) {
    return std::min<std::size_t>(index.keys().size() / 2, 20'000);
}

}  // namespace

NearestKeys::NearestKeys(const VectorIndex& index, Query query)
    : index_(index), query_(std::move(query)), sketch_(index.sketcher().sketch_of(query_.vector)) {
    // The graph cannot filter, and is of little use while it lacks many rows.
    query_.exact = query_.exact || query_.where || query_.prefix != index.rule().prefix ||
                   index.graph() == nullptr || index.unlinked().size() > unlinked_max(index);
    keeps_all_ = query_.where.has_value();
    begin();
}

void NearestKeys::begin() {
    is_scanned_ = false;
    next_row_ = 0;
    next_key_ = query_.prefix;
    caution_ = 1;
    candidates_.clear();
    dropped_bound_ = no_bound;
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
    if (bound <= dropped_bound_) return bound;
    candidates_.emplace_back(bound, row);
    std::ranges::push_heap(candidates_);
    if (!keeps_all_) shorten_candidates();
    return bound;
}

void NearestKeys::shorten_candidates() {
    const std::size_t kept = 2 * query_.k + shortlist_spare_rows;
    if (candidates_.size() < 2 * kept) return;
    const auto first_dropped = std::next(candidates_.begin(), static_cast<std::ptrdiff_t>(kept));
    std::ranges::nth_element(candidates_, first_dropped, std::greater());
    dropped_bound_ = first_dropped->first;
    candidates_.resize(kept);
    std::ranges::make_heap(candidates_);
}

bool NearestKeys::has_found_all() const {
    if (best_.size() < query_.k) return query_.exact && dropped_bound_ == no_bound;
    const double last = best_.rbegin()->score;
    return dropped_bound_ < last && (query_.exact || worst_proposal_ < last);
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
            if (next_row_ + rows_prefetched < index_.rows()) {
                index_.sketcher().prefetch(index_.sketch_at(next_row_ + rows_prefetched));
            }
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
        const auto [bound, row] = candidates_.front();
        if (best_.size() == query_.k && bound < best_.rbegin()->score) break;
        if (!budget.spend(2000)) return false;
        std::ranges::pop_heap(candidates_);
        candidates_.pop_back();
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
        if (has_found_all()) return std::vector<Scored>(best_.begin(), best_.end());
        keeps_all_ = keeps_all_ || query_.exact;
        query_.exact = true;
        has_old_scores = false;
        best_.clear();
        spare_.clear();
        begin();
    }
}

}  // namespace starling::node
