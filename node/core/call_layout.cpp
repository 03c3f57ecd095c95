#include "node/core/call_layout.hpp"

#include "base/hash.hpp"
#include "node/core/requests.hpp"

namespace starling::node {
namespace {

template <class T>
void add_layout(Hasher& hash, const T& value) {
    if constexpr (IsVector<T>::value || IsOptional<T>::value) {
        hash.add(IsVector<T>::value ? "list" : "optional");
        add_layout(hash, typename T::value_type{});
    } else if constexpr (Closed<T>) {
        hash.add("enum").add(static_cast<std::uint64_t>(last_of(value)));
    } else if constexpr (Described<T>) {
        each_field(value, [&hash](std::string_view name, const auto& field) {
            add_layout(hash.add(name), field);
        });
    } else if constexpr (requires { value.each(AnyField{}); }) {
        value.each([&hash](const auto& field) { add_layout(hash, field); });
    } else {  // the encoding of a default value shows the type
        Bytes bytes;
        Writer out(bytes);
        write_field(out, T{});
        hash.add(bytes);
    }
    hash.add("end");
}

template <class... Asks>
std::string layout_of_asks(const std::tuple<Asks...>* /*asks*/) {
    Hasher hash("starling/v1/call-layout");
    add_layout(hash, Error{});
    (add_layout(hash.add(std::uint64_t{Asks::call.number}), Asks{}), ...);
    (add_layout(hash, typename Asks::Answer{}), ...);
    return hash.finish().hex().substr(0, 16);
}

template <class... Asks>
bool is_changing_call(const std::tuple<Asks...>* /*asks*/, ByteView request) {
    return ((Asks::call.effect != Effect::none && is_call<Asks>(request)) || ...);
}

}  // namespace

const std::string& call_layout() {
    static const std::string layout = layout_of_asks(static_cast<const AllAsks*>(nullptr));
    return layout;
}

bool may_change(ByteView request) {
    return is_changing_call(static_cast<const AllAsks*>(nullptr), request);
}

}  // namespace starling::node
