// In place of a large value that no reachable node has, a listing shows null, and in an entry
// also the mark `unavailable`. The other keys of the page are listed as usual.
//
// Not thread safe.
#pragma once

#include "node/blobs/blobs.hpp"
#include "node/calls/state.hpp"

#include <set>

namespace starling::node {

// Returns whether the value was one of the lost ones.
inline bool omit_lost(Value& value, const std::set<BlobRef>& lost) {
    const auto blob = BlobRef::from_value(value);
    const bool is_lost = blob && lost.contains(*blob);
    if (is_lost) value = Value();
    return is_lost;
}

template <class Page>
[[nodiscard]] Bytes without_lost_values(ByteView response, const std::set<BlobRef>& lost) {
    Decoder decoder;
    auto page = answer_from<Page>(decoder, response);
    if (!page) return encoded(Failed{page.error()});
    if constexpr (requires { page->entries; }) {
        for (Entry& entry : page->entries) {
            for (Value& value : entry.values) entry.unavailable |= omit_lost(value, lost);
        }
    } else {
        for (Contest& contest : page->contests) {
            for (Rival& rival : contest.values) omit_lost(rival.value, lost);
        }
    }
    return encoded(Ok{std::move(*page)});
}

template <class Page>
void answer_listing(Blobs& blobs, CallId call, Page page, const Turn& turn) {
    blobs.answers.allow_omissions(call, &without_lost_values<Page>);
    turn.out.answer(call, Ok{std::move(page)});
}

}  // namespace starling::node
