// Resolves $ref within one schema document: JSON pointers, $anchor, and the URIs that $id declares.
// Nothing is ever fetched.
//
// Not thread safe. The document must outlive the object.
#pragma once

#include <starling/value.hpp>

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace starling::schemas {

struct Located {
    const Value* value = nullptr;
    std::string place;  // a JSON pointer from the root
};

class References {
public:
    explicit References(const Value& root);

    // The target of a reference in the subschema at `place`, as the standard defines it. Nothing if
    // there is none, or if different subschemas declare the same identifier.
    [[nodiscard]] std::optional<Located> resolve(const std::string& place,
                                                 std::string_view reference) const;

    // The target of "#/a/b" without regard to $id and percent-encoding. Stored contracts can depend
    // on this reading.
    [[nodiscard]] std::optional<Located> resolve_literally(std::string_view reference) const;

    // Whether the target of a $dynamicRef depends on the path that validation takes.
    [[nodiscard]] bool is_dynamic(std::string_view reference, const Value& target) const;

private:
    struct Resource {
        std::string uri;
        const Value* value = nullptr;
    };

    void scan(const Value& schema, const std::string& place, std::string base);
    void declare(const std::string& uri, const Value& schema, const std::string& place);

    const Value& root_;
    std::map<std::string, Resource, std::less<>> resources_;   // by place
    std::map<std::string, Located> declared_;                  // by URI; no value: a conflict
    std::map<std::string, int, std::less<>> dynamic_anchors_;  // how often each is declared
};

}  // namespace starling::schemas
