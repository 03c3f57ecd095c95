// The same checks in a program that links the library alone: the simulator has a copy of all of it,
// and a shared library would not be used.
#include "tests/consumer/behaviour/check.hpp"

void behaviour::use_simulator() {}
