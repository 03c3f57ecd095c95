#include "features/search/service/vector_index.hpp"

#include <algorithm>

namespace starling::node {

bool VectorIndex::adopt(const VectorRule& rule) {
    const bool fits = rule.field == rule_.field && rule.dimensions == rule_.dimensions &&
                      rule.metric == rule_.metric && rule.approximate == rule_.approximate;
    if (fits) rule_ = rule;
    return fits;
}

std::uint32_t VectorIndex::free_row() {
    if (!free_rows_.empty()) {
        const std::uint32_t row = free_rows_.back();
        free_rows_.pop_back();
        return row;
    }
    if (rows() % chunk_rows == 0) {
        chunks_.emplace_back();
        if (rows() > 0) chunks_.back().reserve(chunk_rows * stride_);
    }
    chunks_.back().resize(chunks_.back().size() + stride_);
    row_keys_.push_back(nullptr);
    return static_cast<std::uint32_t>(rows() - 1);
}

void VectorIndex::put(const std::string& key, const Bytes& sketch) {
    const auto [place, is_new] = keys_.try_emplace(key);
    if (is_new) place->second = free_row();
    const std::uint32_t row = place->second;
    row_keys_[row] = &place->first;
    std::uint8_t* stored = chunks_[row / chunk_rows].data() + row % chunk_rows * stride_;
    if (!is_new && std::equal(sketch.begin(), sketch.end(), stored)) return;
    std::ranges::copy(sketch, stored);
    if (graph_) {
        unlinked_.insert(row);
    } else if (rule_.approximate && rows() >= graph_rows_min) {
        graph_ = std::make_unique<SketchGraph>(sketcher_);
        for (const auto& each : keys_) unlinked_.insert(each.second);
    }
}

void VectorIndex::erase(const std::string& key) {
    const auto found = keys_.find(key);
    if (found == keys_.end()) return;
    row_keys_[found->second] = nullptr;
    free_rows_.push_back(found->second);
    unlinked_.erase(found->second);
    keys_.erase(found);
}

void VectorIndex::link_next() {
    const std::uint32_t row = *unlinked_.begin();
    unlinked_.erase(unlinked_.begin());
    graph_->put(row, sketch_at(row));
}

}  // namespace starling::node
