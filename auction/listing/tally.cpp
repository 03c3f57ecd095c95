#include "auction/listing/tally.hpp"

#include "base/mutant.hpp"

#include <algorithm>

namespace starling::auction {
namespace {

constexpr std::size_t tally_word_bytes = 8;

void append_tally_word(Bytes& bytes, std::uint64_t word) {
    for (std::size_t left = tally_word_bytes; left > 0; --left) {
        bytes.push_back(static_cast<std::uint8_t>(word >> (8 * (left - 1))));
    }
}

std::vector<std::uint64_t> tally_words_in(const Bytes& bytes) {
    std::vector<std::uint64_t> words(bytes.size() / tally_word_bytes);
    for (std::size_t at = 0; at < words.size() * tally_word_bytes; ++at) {
        std::uint64_t& word = words[at / tally_word_bytes];
        word = word << 8U | bytes[at];
    }
    return words;
}

}  // namespace

void Tally::add(std::uint64_t mark, std::uint32_t group) {
    ++groups_[group];
    lacks_marks_ = marks_.size() == marks_max;
    if (!lacks_marks_) marks_.push_back(mark);
}

PackedTally Tally::packed(std::size_t& groups_left) const {
    const bool lacks_groups = groups_.size() > groups_left || omits_ || doubts_groups_;
    PackedTally tally{{}, {}, lacks_marks_ || omits_, lacks_groups};
    for (const std::uint64_t mark : marks_) append_tally_word(tally.marks, mark);
    for (const auto& [group, count] : groups_) {
        if (groups_left == 0) break;
        --groups_left;
        append_tally_word(tally.groups, std::uint64_t{group} << 32U | count);
    }
    return tally;
}

void TallySum::add(const PackedTally& tally) {
    lacks_marks_ = lacks_marks_ || tally.lacks_marks;
    lacks_groups_ = lacks_groups_ || tally.lacks_groups;
    for (const std::uint64_t mark : tally_words_in(tally.marks)) marks_.insert(mark);
    for (const std::uint64_t word : tally_words_in(tally.groups)) {
        Group& group = groups_[static_cast<std::uint32_t>(word >> 32U)];
        const auto count = static_cast<std::uint32_t>(word);
        ++group.replicas;
        if (count > group.count) group = {count, group.replicas, 0};
        if (count == group.count) ++group.agreeing;
    }
}

void TallySum::remove(const TallySum& other) {
    for (const std::uint64_t mark : other.marks_) marks_.erase(mark);
}

std::uint64_t TallySum::count() const {
    if (!lacks_marks_) return marks_.size();
    std::uint64_t sum = 0;
    for (const auto& [name, group] : groups_) {
        sum += STARLING_MUTANT(398, group.count, group.count * group.replicas);
    }
    return std::max<std::uint64_t>(sum, marks_.size());
}

bool TallySum::is_exact() const {
    const auto is_confirmed = [](const auto& each) {
        return each.second.replicas == 1 || each.second.agreeing > 1;
    };
    return !lacks_marks_ || (!lacks_groups_ && std::ranges::all_of(groups_, is_confirmed));
}

}  // namespace starling::auction
