#include "tests/consumer/calls/use.hpp"
#include <starling/typed.hpp>

#include <vector>

namespace consumer {

void use_search_calls(starling::Node& node) {
    namespace calls = starling::calls;
    const std::vector<float> query{1, 0};
    use(node.ask(calls::search("memory/", query, {.k = 5, .where = ".open"})));
    use(node.ask(calls::search("memory/", starling::Value::List{1, 0})));
}

}  // namespace consumer
