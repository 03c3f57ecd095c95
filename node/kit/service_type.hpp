// How the core constructs a service and reaches its handlers, without seeing its class.
//
// The source of each service ends with STARLING_REGISTER_SERVICE(Class), which derives these tables
// from the class's `Asks` and `Frames`. Without that line, the program does not link.
//
// Constants, thread safe.
#pragma once

#include "base/codec.hpp"
#include "base/kinds.hpp"
#include "node/kit/service.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>
#include <tuple>

// NOLINTBEGIN(bugprone-macro-parentheses)
#define STARLING_DECLARE_SERVICE(Class) \
    class Class;                        \
    const ServiceType& type_of(const Class* /*tag*/);

#define STARLING_REGISTER_SERVICE(Class)                                        \
    const ServiceType& type_of(const Class* /*tag*/) {                          \
        static constexpr ServiceType type = ServiceTables<Class>::type(#Class); \
        return type;                                                            \
    }

// NOLINTEND(bugprone-macro-parentheses)

namespace starling::node {

struct ServedAsk {
    std::uint16_t number = 0;
    // `ask` points to the request struct that has this call number.
    void (*serve)(Service& service, CallId call, const void* ask, const Turn& turn) = nullptr;
};

struct ServedFrame {
    Kind kind{};
    std::string_view name;
    std::size_t body_bytes = 0;  // at most
    // Returns false if the body is malformed.
    bool (*deliver)(Service& service, const NodeId& from, Reader& body, const Turn& turn) = nullptr;
};

struct ServiceType {
    std::string_view name;
    std::unique_ptr<Service> (*make)(const Cores& cores) = nullptr;
    std::span<const ServedAsk> asks;
    std::span<const ServedFrame> frames;
};

template <class S, class Asks = typename S::Asks, class Frames = typename S::Frames>
struct ServiceTables;

template <class S, class... Asks, class... Frames>
struct ServiceTables<S, std::tuple<Asks...>, std::tuple<Frames...>> {
    static std::unique_ptr<Service> make(const Cores& cores) {
        return std::unique_ptr<Service>(new S(cores));
    }

    template <class Ask>
    static void serve(Service& service, CallId call, const void* ask, const Turn& turn) {
        static_cast<S&>(service).on(call, *static_cast<const Ask*>(ask), turn);
    }

    template <class Frame>
    static bool deliver(Service& service, const NodeId& from, Reader& body, const Turn& turn) {
        Frame frame;
        if (!Frame::decode(body, frame) || !body.ok()) return false;
        static_cast<S&>(service).on(from, frame, turn);
        return true;
    }

    static constexpr std::array<ServedAsk, sizeof...(Asks)> asks{
        ServedAsk{Asks::call.number, serve<Asks>}...};
    static constexpr std::array<ServedFrame, sizeof...(Frames)> frames{
        ServedFrame{Frames::kind, Frames::name, Frames::body_bytes, deliver<Frames>}...};

    static constexpr ServiceType type(std::string_view name) { return {name, make, asks, frames}; }
};

}  // namespace starling::node
