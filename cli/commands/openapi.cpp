// `starling openapi`.
#include "server/routes/openapi/openapi.hpp"

#include "cli/commands.hpp"
#include "cli/terminal.hpp"
#include "server/common/json.hpp"

#include <vector>

namespace starling::cli {
namespace {

Result<Exit> print_openapi(const Invocation& /*call*/, Terminal& terminal) {
    terminal.text(json_pages(openapi_document()));
    return Exit::ok;
}

const std::vector<Command> openapi_table{
    {.name = "openapi",
     .group = "set up",
     .summary = "print the OpenAPI 3.1 document of the HTTP API",
     .examples = {"starling openapi > starling.json"},
     .notes = "See docs/guides/http.md for a guide with examples.",
     .run = print_openapi},
};

}  // namespace

std::span<const Command> openapi_commands() {
    return openapi_table;
}

}  // namespace starling::cli
