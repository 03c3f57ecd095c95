#include "node/kit/reserved.hpp"

#include "crdt/operation.hpp"

namespace starling::node {

bool is_group_name(std::string_view name) {
    constexpr std::size_t group_name_bytes = 200;
    return name.size() <= group_name_bytes && crdt::is_key(name) &&
           name.find('/') == std::string_view::npos;
}

}  // namespace starling::node
