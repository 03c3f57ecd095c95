#include "cli/simulate/mutant.hpp"

#include "base/mutant.hpp"
#include "sim/mutants.hpp"

namespace starling::cli {

#ifdef STARLING_MUTANTS

std::vector<Option> with_mutant_option(std::vector<Option> options) {
    options.push_back({"mutant", "N", "enable the mutant (injected bug) with this number", "0"});
    return options;
}

Result<void> take_mutant(const Invocation& call) {
    const auto number = call.number("mutant", 0, sim::mutants.back().number);
    if (!number) return tl::unexpected<Error>(number.error());
    choose_mutant(static_cast<std::uint32_t>(*number));
    return {};
}

#else

std::vector<Option> with_mutant_option(std::vector<Option> options) {
    return options;
}

Result<void> take_mutant(const Invocation&) {
    return {};
}

#endif

}  // namespace starling::cli
