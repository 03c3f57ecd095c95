#include "server/console/page.hpp"

#include "server/common/words.hpp"
#include "server/http/server.hpp"
#include "server/routes/access/console_access.hpp"

#include <algorithm>
#include <string>

namespace starling::cli {

// cmake/starling_embed_console.cmake writes their definitions.
extern const std::string_view console_index_html;
extern const std::string_view console_console_js;
extern const std::string_view console_console_css;
extern const std::string_view console_icon_svg;

namespace {

struct PageFile {
    std::string_view path;
    std::string_view type;
    const std::string_view* bytes = nullptr;
};

constexpr auto page_files = std::to_array<PageFile>({
    {"/console/", "text/html; charset=utf-8", &console_index_html},
    {"/console/console.js", "text/javascript; charset=utf-8", &console_console_js},
    {"/console/console.css", "text/css; charset=utf-8", &console_console_css},
    {"/console/icon.svg", "image/svg+xml", &console_icon_svg},
});

HttpResponse page_file_response(const HttpRequest& request) {
    if (const auto refusal = refusal_of_origin(request)) return problem(*refusal);
    if (const auto missing = console_missing()) return problem(*missing);
    if (request.method != "GET" && request.method != "HEAD") {
        HttpResponse response = problem({ErrorCode::invalid, "method_not_allowed",
                                         "the console's page takes GET, HEAD", "", Changed::no});
        response.headers.emplace_back("Allow", "GET, HEAD");
        return response;
    }
    if (request.path == "/" || request.path == "/console") {
        // The location is relative, because a proxy may serve the page under a path prefix.
        return {302, "text/plain", "see /console/\n", {{"Location", "console/"}}};
    }
    const auto file = std::ranges::find(page_files, request.path, &PageFile::path);
    if (file != page_files.end())
        return {http_ok, std::string(file->type), std::string(*file->bytes)};
    return problem({ErrorCode::not_found, "route_unknown",
                    "the console has no file " + printable(request.path), "open /console/",
                    Changed::no});
}

}  // namespace

HttpResponse with_console_headers(HttpResponse response) {
    for (const auto& [name, value] : console_headers) response.headers.emplace_back(name, value);
    return response;
}

std::optional<Error> console_missing() {
    if (!console_index_html.empty()) return std::nullopt;
    return Error{
        ErrorCode::not_found, "route_unknown", "this program was built without the console",
        "install esbuild, node-react and node-react-dom, and build with -DSTARLING_CONSOLE=ON",
        Changed::no};
}

bool asks_for_page(const HttpRequest& request) {
    return request.path == "/console" || request.path.starts_with("/console/");
}

HttpResponse page_response(const HttpRequest& request) {
    return with_console_headers(page_file_response(request));
}

}  // namespace starling::cli
