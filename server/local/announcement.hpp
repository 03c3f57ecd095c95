// The file by which clients find a running node (include/starling/local_nodes.hpp).
//
// Thread safe while the environment does not change.
#pragma once

#include <starling/error.hpp>

#include <string>
#include <utility>

namespace starling::cli {

struct LocalNode {
    std::string name;  // for people; may be empty
    std::string id;
    std::string socket;
};

// Lets others find a node for as long as this lives.
class Announcement {
public:
    [[nodiscard]] static Result<Announcement> make(const LocalNode& node);

    Announcement(Announcement&& other) noexcept;
    Announcement& operator=(Announcement&&) = delete;
    ~Announcement();

    // Somebody removed it.
    [[nodiscard]] bool is_lost() const;

private:
    explicit Announcement(std::string path) : path_(std::move(path)) {}

    std::string path_;
};

}  // namespace starling::cli
