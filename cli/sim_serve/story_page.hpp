// The story of a run with external agents, as the HTML report of sim/report.
//
// The story is a JSON object, which python/starling/testing/simulation/report.py writes:
//
//      title, verdict, summary, command, failure, scenario     strings
//      end_ms                                                  the length of the time axis
//      figures   [{name, value, unit}]
//      lanes     [{name, marks: [{kind, from_ms, to_ms, text}]}]
//      lines     [{time, actor, text, place}]
//
// A missing member counts as empty, and every string stays text. Pure function: thread safe.
#pragma once

#include <starling/value.hpp>

#include <string>

namespace starling::cli {

[[nodiscard]] std::string story_page(const Value& story);

}  // namespace starling::cli
