// Uses the calls that group and search, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_listings(starling::Node& node) {
    use(node.ask(starling::calls::prefixes({.prefix = "stock/"})));
    use(node.ask(starling::calls::key_rule("stock/sku-42")));
    use(node.ask(starling::calls::find("sku-42")));
    static_cast<void>(name_of(starling::MatchKind::task));
}

}  // namespace consumer
