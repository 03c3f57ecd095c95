// The project-relative names of the files that claim patterns name (starling/claim.hpp).
#include <starling/claim.hpp>
#include <starling/text_file.hpp>

#include <algorithm>
#include <filesystem>
#include <system_error>

namespace starling {
namespace {

using FilePath = std::filesystem::path;

// Follows symbolic links, also those whose target does not exist yet.
FilePath real_path(FilePath path) {
    constexpr int links_max = 40;
    std::error_code error;
    for (int links = 0; links < links_max; ++links) {
        FilePath real = std::filesystem::weakly_canonical(path, error);
        path = error ? path.lexically_normal() : std::move(real);
        const FilePath target = std::filesystem::read_symlink(path, error);
        if (error) break;
        path = path.parent_path() / target;
    }
    return path;
}

// A submodule is part of the project around it.
bool is_work_tree(const FilePath& folder) {
    std::error_code error;
    const FilePath git = folder / ".git";
    if (!std::filesystem::is_regular_file(git, error)) return std::filesystem::exists(git, error);
    const std::string link = read_text_file(git.string()).value_or("");
    const auto module = link.rfind("/modules/");
    return module == std::string::npos || link.find("/worktrees/", module) != std::string::npos;
}

// Empty if the file is outside the folder; "." for the folder itself.
std::string name_within(const FilePath& file, const FilePath& folder) {
    if (folder.empty()) return {};
    const FilePath name = file.lexically_relative(folder);
    if (name.empty() || *name.begin() == "..") return {};
    return (name.has_filename() ? name : name.parent_path()).string();
}

std::string name_in_project(const FilePath& file, const FilePath& folder, const FilePath& project) {
    for (FilePath top = file; top.has_relative_path(); top = top.parent_path()) {
        if (!is_work_tree(top)) continue;
        std::string name = name_within(file, top);
        // Seen from outside, a work tree is a folder and not the whole project.
        if (name != "." || folder.empty() || !name_within(folder, top).empty()) return name;
    }
    const std::string name = name_within(file, project);
    return name.empty() ? name_within(file, folder) : name;
}

// Whether the name is meaningless without the folder that it was written in.
bool is_only_a_path(const FilePath& name) {
    return name.empty() || name.is_absolute() || *name.begin() == "." ||
           std::find(name.begin(), name.end(), "..") != name.end();
}

// `port/8080` is no path, but a file that does not exist yet may be one.
bool names_a_path(const FilePath& name, const FilePath& folder) {
    std::error_code error;
    return name.has_extension() ||
           std::filesystem::exists(std::filesystem::symlink_status(folder / *name.begin(), error));
}

std::vector<std::string> spellings_of(const std::string& pattern, const FilePath& folder,
                                      const FilePath& project) {
    const bool is_tree = pattern == "**" || pattern.ends_with("/**");
    const FilePath name = is_tree ? pattern.substr(0, pattern.size() - 2) : pattern;
    const bool has_wildcard = name.string().find_first_of("*?") != std::string::npos;
    if (pattern.empty() || has_wildcard || (folder.empty() && !name.is_absolute()))
        return {pattern};
    std::vector<std::string> names;
    if (!is_only_a_path(name)) {
        names.push_back(pattern);
        if (name.has_filename() && !names_a_path(name, folder)) return names;
    }
    std::error_code error;
    const FilePath file = folder / name;
    const bool is_folder = !name.has_filename() || std::filesystem::is_directory(file, error);
    for (const FilePath& each : {real_path(file), file.lexically_normal()}) {
        const std::string found = name_in_project(each, folder, project);
        if (found.empty()) continue;
        names.push_back(found == "." ? "**" : is_folder ? found + "/**" : found);
    }
    if (names.empty()) names.push_back(pattern);  // the node refuses it and names the cause
    return names;
}

}  // namespace

std::vector<std::string> claim_paths(const std::vector<std::string>& patterns,
                                     const std::string& folder, const std::string& project_folder) {
    const FilePath here = folder.empty() ? FilePath() : real_path(folder);
    const FilePath project = project_folder.empty() ? FilePath() : real_path(project_folder);
    std::vector<std::string> all;
    for (const std::string& pattern : patterns) {
        for (std::string& name : spellings_of(pattern, here, project)) {
            if (std::ranges::find(all, name) == all.end()) all.push_back(std::move(name));
        }
    }
    return all;
}

}  // namespace starling
