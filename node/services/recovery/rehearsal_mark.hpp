// The record that tells a node that its backup was restored as a separate mesh.
#pragma once

#include <string_view>

namespace starling::node {

// In Table::meta, beside the backup's mark. The node erases it when it has become the only voter.
inline constexpr std::string_view rehearsal_mark_key = "rehearsal";

}  // namespace starling::node
