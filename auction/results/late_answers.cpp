#include "auction/results/late_answers.hpp"

#include "base/fetch_tags.hpp"
#include "base/hash.hpp"
#include "base/limits.hpp"
#include "base/mutant.hpp"
#include "base/probes.hpp"

#include <algorithm>
#include <utility>

namespace starling::auction {
namespace {

constexpr std::uint64_t tag_base = first_tag(Fetcher::late_answers);

constexpr std::size_t bare_bytes = 512;  // about what a question takes without long parts

std::size_t size_of(const LateQuestion& question) {
    if (const auto* record = std::get_if<RecordTask>(&question)) {
        const std::size_t known = record->known ? record->known->outcome.result.size() : 0;
        return bare_bytes + record->record.spec.payload.size() + known;
    }
    const auto* store = std::get_if<StoreResult>(&question);
    return bare_bytes + (store == nullptr ? 0 : store->held.outcome.result.size());
}

}  // namespace

// Queries of one node are of several programs.
bool is_repeated(const Waiting& a, const Waiting& b) {
    if (a.from != b.from || a.question.index() != b.question.index()) return false;
    const auto* first = std::get_if<Query>(&a.question);
    const auto* second = std::get_if<Query>(&b.question);
    return first == nullptr || first->request == second->request;
}

ContentsKey ContentsKey::of(const TaskId& task, ByteView contents) {
    return {task, Hasher("starling/v1/task-contents").add(contents).finish64()};
}

std::array<std::uint8_t, TaskId::size + 8> ContentsKey::bytes() const {
    std::array<std::uint8_t, TaskId::size + 8> key{};
    std::ranges::copy(task.bytes, key.begin());
    store_u64(std::span(key).last<8>(), hash);
    return key;
}

bool LateAnswers::await(const ContentsKey& key, Waiting asked, Effects& out) {
    STARLING_PROBE(question_awaits_disk);
    const auto known = readings_.find(key.task);
    if (known != readings_.end()) {
        std::vector<Waiting>& waiting = known->second.waiting;
        const auto same = std::ranges::find_if(
            waiting, [&](const Waiting& each) { return is_repeated(each, asked); });
        if (same != waiting.end()) {
            STARLING_PROBE(question_repeated);
            bytes_ += size_of(asked.question) - size_of(same->question);
            *same = std::move(asked);  // I2
            return true;
        }
    }
    const std::size_t bytes = size_of(asked.question);
    if (count_ >= limits::late_questions || bytes_ + bytes > limits::late_questions_bytes) {
        return false;
    }
    ++count_;
    bytes_ += bytes;
    if (known != readings_.end()) {
        known->second.waiting.push_back(std::move(asked));
        return true;
    }
    readings_[key.task] = {.key = key, .waiting = {std::move(asked)}};
    in_turn_.push_back(key.task);
    begin_next(out);
    return true;
}

void LateAnswers::kept_anew(const ContentsKey& key) {
    const auto known = readings_.find(key.task);
    if (known == readings_.end()) return;
    known->second.key = key;
    known->second.again = known->second.begun;
}

void LateAnswers::begin_next(Effects& out) {
    while (!in_turn_.empty() && under_way_.size() < limits::contents_read) {  // I3
        const TaskId task = in_turn_.front();
        in_turn_.pop_front();
        begin(readings_.at(task), out);
    }
}

void LateAnswers::begin(Reading& reading, Effects& out) {
    reading.begun = true;
    const std::uint64_t tag = tag_base | ++last_tag_;
    under_way_.emplace(tag, reading.key.task);
    const auto key = reading.key.bytes();
    out.fetch(tag, Table::contents, key, key);
}

std::optional<LateAnswers::Ready> LateAnswers::take(std::uint64_t tag,
                                                    std::span<const ByteView> stored,
                                                    Effects& out) {
    const auto read = under_way_.extract(tag);
    if (!read) return std::nullopt;
    const auto found = readings_.find(read.mapped());
    if (std::exchange(found->second.again, false) && STARLING_MUTANT(120, true, false)) {  // I4
        STARLING_PROBE(contents_kept_anew);
        begin(found->second, out);
        return std::nullopt;
    }
    Ready ready{read.mapped(), {}, {}};
    if (STARLING_MUTANT(121, true, false)) ready.waiting = std::move(found->second.waiting);  // I1
    if (!stored.empty()) ready.contents = stored.front();
    count_ -= ready.waiting.size();
    for (const Waiting& each : ready.waiting) bytes_ -= size_of(each.question);
    readings_.erase(found);
    begin_next(out);
    return ready;
}

}  // namespace starling::auction
