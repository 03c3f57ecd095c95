// A page of entries as JSON text. Its document would take a map of 13 fields for each entry, which
// costs more than everything else in a listing.
//
// A pure function, thread safe.
#pragma once

#include <starling/state.hpp>

#include <string>

namespace starling::cli {

// The text of document_of(page). With `keys_only`, the entries have no value and no siblings.
[[nodiscard]] std::string page_json(const EntryPage& page, bool keys_only = false);

}  // namespace starling::cli
