// Removes from a response what the token could not have requested directly: the evidence of a
// question, and the reserved keys in a listing.
//
// Each withhold() returns false if nothing of the response is left to send.
//
// Pure functions, thread safe.
#pragma once

#include "features/questions/calls.hpp"
#include "node/services/tokens/state_rights.hpp"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace starling::node {

inline bool may_get_key(const CallCheck& check, const std::string& key) {
    return check.allows(request_bytes(GetAsk{key, {}}));
}

// The rule of a listing has checked its prefix, which settles all keys but the reserved ones.
inline bool is_withheld_key(const CallCheck& check, const std::string& key) {
    return key.starts_with(reserved_prefix) && !may_get_key(check, key);
}

inline bool withhold(const CallCheck& check, HumanQuestion& question) {
    QuestionEvidence& evidence = question.evidence;
    for (QuestionKey& cited : evidence.keys) {
        if (!may_get_key(check, cited.key)) cited = {cited.key, {}, {}, EvidenceSource::withheld};
    }
    const Value key = std::as_const(evidence.details)["key"];
    const auto* contested = key.as<std::string>();
    if (!evidence.rivals.empty() && contested != nullptr && !may_get_key(check, *contested)) {
        evidence = {{}, evidence.keys, {}, Value::Map{{"key", key}}, EvidenceSource::withheld};
    }
    return true;
}

inline bool withhold(const CallCheck& check, QuestionPage& page) {
    for (HumanQuestion& question : page.questions) withhold(check, question);
    return true;
}

inline bool withhold(const CallCheck& check, StateChange& change) {
    return !is_withheld_key(check, change.entry.key);
}

inline bool withhold(const CallCheck& check, EntryPage& page) {
    std::erase_if(page.entries,
                  [&](const Entry& each) { return is_withheld_key(check, each.key); });
    return true;
}

inline bool withhold(const CallCheck& check, PrefixPage& page) {
    std::erase_if(page.entries,
                  [&](const Entry& each) { return is_withheld_key(check, each.key); });
    return true;
}

template <class Response>
void filter_response(const TokenInfo& token, Decoder& decoder, const UnfilteredResponse& given,
                     Effects& out) {
    auto response = answer_from<Response>(decoder, given.body);
    if (!response) return out.answer(given.call, Failed{response.error()});
    if (!withhold(CallCheck(token), *response)) return;
    if (given.is_last) return out.answer(given.call, Ok{std::move(*response)});
    out.stream(given.call, Ok{std::move(*response)});
}

template <class Response>
ResponseFilter filter_of_listing(std::string_view prefix) {
    const bool has_reserved = reserved_prefix.starts_with(prefix.substr(0, reserved_prefix.size()));
    return has_reserved ? &filter_response<Response> : nullptr;
}

// Null if the rule of the call covers its whole response.
template <class Ask>
ResponseFilter response_filter_of(const Ask& ask) {
    using Response = typename Ask::Answer;
    if constexpr (AnyOfAsks<Response, HumanQuestion, QuestionPage>) {
        return &filter_response<Response>;
    } else if constexpr (AnyOfAsks<Ask, ListAsk, WatchAsk>) {
        return filter_of_listing<Response>(ask.prefix);
    } else if constexpr (std::same_as<Ask, PrefixesAsk>) {
        return filter_of_listing<Response>(ask.query.prefix);
    } else {
        return nullptr;
    }
}

}  // namespace starling::node
