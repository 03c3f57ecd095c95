// Uses every call for asks, so that the linker needs them.
#include "tests/consumer/calls/use.hpp"

namespace consumer {

void use_all_asks(starling::Node& node) {
    namespace calls = starling::calls;
    use(node.ask(calls::ask("skill", 1, {.within = 1s})));
    use(node.ask(calls::ask_all("skill", 1, {.n = 2})));
    static_cast<void>(name_of(starling::AnswerSource::live));
    static_cast<void>(name_of(starling::AnswerMerge::first));
}

}  // namespace consumer
