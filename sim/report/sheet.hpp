// The contents of a run's report, without markup. The HTML page and the console's screen
// Simulations both show a sheet, so they always agree.
//
// Pure function: thread safe.
#pragma once

#include "sim/report/svg.hpp"
#include "sim/run.hpp"

#include <string>
#include <utility>
#include <vector>

namespace starling::sim {

struct SheetFigure {
    std::string name;
    std::string value;  // a dash if there are no samples
    std::string unit;
    std::string note;  // its target, in words
    std::string tone;  // "ok", "bad", or empty if there is no target or no sample
};

struct SheetChart {
    std::string title;
    std::string about;
    bool wide = true;  // otherwise it takes half of the page
    Picture picture;
};

struct SheetInvariant {
    std::string name;
    std::uint64_t checks = 0;
    std::uint64_t violations = 0;
};

struct Sheet {
    std::string title;
    bool ok = false;
    std::string verdict;
    std::string summary;
    std::string command;
    std::vector<std::string> violations;
    std::vector<SheetFigure> figures;
    std::vector<std::pair<std::string, std::string>> counts;
    std::vector<SheetChart> charts;
    std::vector<SheetInvariant> invariants;
    std::string idle;  // a sentence on the invariants that had nothing to check, or empty
    std::string scenario;
};

// A time that a run has measured besides those of its story.
struct SheetTime {
    std::string name;
    std::string about;
    PeriodSamples samples;
    Duration goal{};  // zero: none
};

// `again` is the command that repeats the run.
[[nodiscard]] Sheet sheet_of(const ToldRun& run, const std::string& again,
                             const std::vector<SheetTime>& own = {});

}  // namespace starling::sim
