// Reads a response of the node without decoding the users' values in it, for a handler that only
// prints them (base/encoded_value.hpp).
//
//   answer_with(node.ask(for_printing(calls::task(id))), exchange, shown_document);
//
// Pure functions, thread safe.
#pragma once

#include "base/encoded_value.hpp"
#include "base/fields.hpp"
#include <starling/request.hpp>

#include <string_view>
#include <utility>

namespace starling::cli {

// Documents look into the other fields that are a Value, such as the attributes of an event.
[[nodiscard]] constexpr bool is_only_printed(std::string_view field) {
    return field == "values" || field == "lost" || field == "data" || field == "payload" ||
           field == "result";
}

// The same as read_field(), but lists have no bound of their own, since the node has made them.
template <class T>
void read_for_printing(Reader& in, std::string_view name, T& field) {
    if constexpr (std::same_as<T, Value>) {
        if (!is_only_printed(name)) return read_value(in, field);
        auto value = unopened_from(in.bytes());
        if (!value) return in.fail();
        field = std::move(*value);
    } else if constexpr (IsOptional<T>::value) {
        field.reset();
        in.shape() == Shape::nil ? in.nil() : read_for_printing(in, name, field.emplace());
    } else if constexpr (IsVector<T>::value && !std::same_as<T, Bytes>) {
        Reader items = in.list(limits::codec_items);
        field.clear();
        field.reserve(items.remaining());
        while (items.remaining() > 0) read_for_printing(items, name, field.emplace_back());
    } else if constexpr (Described<T>) {
        Reader fields = in.list(limits::codec_array);
        each_sent_field(fields, field, [&](std::string_view inner, auto& each) {
            read_for_printing(fields, inner, each);
        });
    } else {
        read_field(in, field);
    }
}

// Takes a calls::Request or a calls::Stream, whose own function still reads all but a success.
// REQUIRES: that function returns the node's response as it is.
template <template <class> class Call, class Answer>
[[nodiscard]] Call<Answer> for_printing(Call<Answer> call) {
    call.read = [read = std::move(call.read)](ByteView body, Duration now) -> Result<Answer> {
        Decoder decoder;
        Reader in = decoder.parse(body);
        if (!in.boolean()) return read(body, now);
        Answer answer;
        read_for_printing(in, {}, answer);
        if (!in.ok()) return read(body, now);
        return answer;
    };
    return call;
}

}  // namespace starling::cli
