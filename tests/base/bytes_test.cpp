#include "base/bytes.hpp"

#include "base/characters.hpp"

#include <catch2/catch.hpp>

#include <array>

namespace starling::bytes_test {
namespace {

TEST_CASE("hexadecimal text says the same as its bytes", "[base][bytes]") {
    const Bytes bytes{0x00, 0x7f, 0xff};
    CHECK(to_hex(bytes) == "007fff");
    CHECK(from_hex("007fff") == bytes);
    CHECK(from_hex("007FFF") == bytes);
}

TEST_CASE("half a byte is no hexadecimal text", "[base][bytes]") {
    CHECK_FALSE(from_hex("007").has_value());
}

TEST_CASE("a letter past f is no hexadecimal text", "[base][bytes]") {
    CHECK_FALSE(from_hex("0g").has_value());
}

TEST_CASE("a sign, a blank or a prefix is not a hexadecimal digit", "[base][bytes]") {
    for (const char* text : {"-1", "+1", " 1", "1 ", "0x"}) CHECK_FALSE(from_hex(text));
}

TEST_CASE("a percent sign that begins no escape stays", "[base][bytes]") {
    CHECK(percent_decoded("a%20b%c3%A9+%2541") == "a bé+%41");
    CHECK(percent_decoded("%%41%-1%4g%4") == "%A%-1%4g%4");
    CHECK(percent_decoded("100%") == "100%");
    CHECK(percent_decoded("a/b%2Fc%2f", '|') == "a/b|c|");
}

TEST_CASE("overlong forms, surrogates and cut characters are not UTF-8", "[base][bytes]") {
    CHECK(first_broken("eight by é€😀\xf4\x8f\xbf\xbf") == std::string_view::npos);
    for (const std::string broken : {"\x80", "\xc0\x80", "\xe0\x9f\xbf", "\xed\xa0\x80",
                                     "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xe2\x82", "\xe2z"}) {
        CHECK(first_broken("eight by é" + broken) == 11);
    }
}

TEST_CASE("text is cut between characters", "[base][bytes]") {
    CHECK(text_start("a€b", 3) == "a");
    CHECK(text_start("a€b", 4) == "a€");
    CHECK(text_start("a€b", 9) == "a€b");
    CHECK(text_end("a€b", 3) == "b");
    CHECK(text_end("a€b", 9) == "a€b");
    CHECK(first_characters("a€b", 2) == "a€");
    CHECK(character_count("a€😀") == 3);
}

TEST_CASE("a file is UTF-8 with an optional mark, or refused with its byte", "[base][bytes]") {
    using namespace std::string_view_literals;
    CHECK(utf8_text("\xef\xbb\xbf é\r\n") == " é\r\n");
    CHECK(trimmed_text("\xef\xbb\xbf é\r\n") == "é");
    CHECK(trimmed_text(" \r\n") == "");
    for (const auto& [bytes, cause] :
         {std::pair{"\xff\xfeh\0"sv, "line 1, column 1: the byte 0xff"},
          std::pair{"h\0i\0"sv, "line 1, column 2: the byte 0x00"},
          std::pair{"é\nt\xe9"sv, "line 2, column 2: the byte 0xe9"}}) {
        const auto text = utf8_text(bytes);
        REQUIRE_FALSE(text);
        CHECK(text.error().name == "text_not_utf8");
        CHECK_THAT(text.error().message, Catch::StartsWith(cause));
        CHECK_THAT(text.error().hint, Catch::Contains("iconv"));
    }
}

TEST_CASE("stored numbers sort as numbers do", "[base][bytes]") {
    std::array<std::uint8_t, 8> small{};
    std::array<std::uint8_t, 8> large{};
    store_u64(small, 255);
    store_u64(large, 256);
    CHECK(small < large);
    CHECK(load_u64(large) == 256);
}

}  // namespace
}  // namespace starling::bytes_test
