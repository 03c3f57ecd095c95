// Uses the installed library as a program does, and checks the results that the headers document.
#include "tests/consumer/behaviour/check.hpp"

#include <cstdlib>
#include <iostream>

namespace behaviour {
namespace {

int failed = 0;

}  // namespace

void check(bool holds, std::string_view sentence) {
    if (holds) return;
    ++failed;
    std::cerr << "does not hold: " << sentence << '\n';
}

int failures() {
    return failed;
}

void give_up(const starling::Error& error, std::string_view what) {
    std::cerr << what << ": " << error.name << ": " << error.message << '\n';
    std::exit(1);
}

Scratch::Scratch() {
    std::string name = std::filesystem::temp_directory_path() / "starling-consumer-XXXXXX";
    if (::mkdtemp(name.data()) == nullptr) std::abort();
    path_ = name;
}

Scratch::~Scratch() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
}

}  // namespace behaviour

int main() {
    behaviour::use_values();
    behaviour::use_names();
    behaviour::use_identities();
    behaviour::use_node();
    behaviour::use_state();
    behaviour::use_agreement();
    behaviour::use_work();
    behaviour::use_agent();
    behaviour::use_simulator();
    if (behaviour::failures() == 0) std::cout << "all checks hold\n";
    return behaviour::failures() == 0 ? 0 : 1;
}
