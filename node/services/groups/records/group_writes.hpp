// How the records of groups are written: as calls to the state service.
//
// Not thread safe.
#pragma once

#include "gossip/gossip.hpp"
#include "node/calls/state.hpp"
#include "node/kit/service_calls.hpp"
#include "node/services/groups/records/dead_letters.hpp"
#include "node/services/groups/records/group_records.hpp"

#include <utility>

namespace starling::node {

// A compare-and-set, which is answered once a second node has its replica.
[[nodiscard]] inline WriteAsk group_write_ask(GroupWrite write, const gossip::Gossip& gossip) {
    WriteStep step = WriteStep::set(std::move(write.key), std::move(write.record));
    step.if_version = std::move(write.version);
    WriteAsk ask{{std::move(step)}};
    if (gossip.present_count() > 1) ask.options.copies = 2;
    ask.options.trace = std::move(write.trace);
    return ask;
}

// A page that fails to be deleted now is deleted after the next change.
inline void delete_unused_pages(const DeadLetters& letters, const SlotRecord& record,
                                ServiceCalls& calls) {
    for (const std::string& key : letters.unused_pages(record)) {
        calls.ask(WriteAsk{{WriteStep::del(key)}});
    }
}

// A write that lost to another one needs no rest if the winner's record is here already.
[[nodiscard]] inline bool is_superseded(const Result<Written>& written, const std::string& expected,
                                        const std::string& version) {
    return !written && written.error().name == "conflict" && version != expected;
}

}  // namespace starling::node
