#include "node/kit/zone_rule.hpp"

#include <algorithm>
#include <chrono>
#include <limits>

namespace starling::node {
namespace {

// Reads a rule from the front. After a fault it returns values that are in range but meaningless.
class ZoneRuleReader {
public:
    explicit ZoneRuleReader(std::string_view text) : rest_(text) {}

    [[nodiscard]] bool is_at_end() const { return rest_.empty(); }

    [[nodiscard]] bool is_at(char next) const { return rest_.starts_with(next); }

    [[nodiscard]] bool has_read_all() const { return is_fine_ && is_at_end(); }

    // Skips "CET" or "<+0545>".
    void abbreviation() {
        constexpr std::string_view letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
        const bool is_quoted = take('<');
        const std::size_t size =
            std::min(rest_.size(), is_quoted ? rest_.find('>') : rest_.find_first_not_of(letters));
        rest_.remove_prefix(size);
        if (size < 3) is_fine_ = false;
        if (is_quoted) expect('>');
    }

    // [+-]hh[:mm[:ss]] in seconds.
    std::int64_t seconds(std::int64_t hours_max) {
        const bool is_negative = take('-');
        if (!is_negative) take('+');
        std::int64_t total = number(0, hours_max) * 3600;
        if (take(':')) total += number(0, 59) * 60;
        if (take(':')) total += number(0, 59);
        return is_negative ? -total : total;
    }

    // ",M3.5.0/2", ",J60" or ",59".
    ZoneRule::Change change() {
        using Form = ZoneRule::Change::Form;
        ZoneRule::Change read;
        expect(',');
        if (take('M')) {
            read.month = number(1, 12);
            expect('.');
            read.week = number(1, 5);
            expect('.');
            read.day = number(0, 6);
        } else {
            read.form = take('J') ? Form::day_without_leap : Form::day_from_zero;
            read.day = number(read.form == Form::day_without_leap ? 1 : 0, 365);
        }
        if (take('/')) read.time = seconds(167);
        return read;
    }

private:
    bool take(char next) {
        if (!is_at(next)) return false;
        rest_.remove_prefix(1);
        return true;
    }

    void expect(char next) {
        if (!take(next)) is_fine_ = false;
    }

    std::int64_t number(std::int64_t min, std::int64_t max) {
        const std::size_t size = std::min(rest_.size(), rest_.find_first_not_of("0123456789"));
        std::int64_t value = 0;
        for (const char digit : rest_.substr(0, size))
            value = std::min(value * 10 + (digit - '0'), max + 1);
        rest_.remove_prefix(size);
        if (size == 0 || value < min || value > max) is_fine_ = false;
        return std::clamp(value, min, max);
    }

    std::string_view rest_;
    bool is_fine_ = true;
};

std::int64_t local_time_of_change(const ZoneRule::Change& change, std::chrono::year year) {
    using Form = ZoneRule::Change::Form;
    std::chrono::sys_days day = year / std::chrono::January / 1;
    if (change.form == Form::weekday_of_month) {
        const auto month = year / std::chrono::month(static_cast<unsigned>(change.month));
        const std::chrono::weekday weekday(static_cast<unsigned>(change.day));
        day = change.week == 5
                  ? std::chrono::sys_days(month / weekday[std::chrono::last])
                  : std::chrono::sys_days(month / weekday[static_cast<unsigned>(change.week)]);
    } else {
        const bool is_after_leap_day = year.is_leap() && change.day >= 60;
        const bool counts_from_one = change.form == Form::day_without_leap && !is_after_leap_day;
        day += std::chrono::days(change.day - (counts_from_one ? 1 : 0));
    }
    return day.time_since_epoch().count() * seconds_per_day + change.time;
}

}  // namespace

std::optional<ZoneRule> ZoneRule::parse(std::string_view text) {
    ZoneRule rule;
    if (text.empty()) return rule;
    ZoneRuleReader in(text);
    in.abbreviation();
    rule.standard_ = -in.seconds(24);  // POSIX counts westwards
    rule.daylight_ = rule.standard_;
    if (!in.is_at_end()) {
        in.abbreviation();
        rule.daylight_ = in.is_at(',') ? rule.standard_ + 3600 : -in.seconds(24);
        rule.start_ = in.change();
        rule.end_ = in.change();
    }
    return in.has_read_all() ? std::optional(rule) : std::nullopt;
}

// The latest change decides. A change can lie days outside its own year, and in a zone that is
// always on daylight saving time, each end coincides with the next year's start.
std::int64_t ZoneRule::offset_at(std::int64_t utc) const {
    if (daylight_ == standard_) return standard_;
    const std::chrono::sys_days day{std::chrono::days(utc / seconds_per_day)};
    const std::chrono::year present = std::chrono::year_month_day(day).year();
    std::int64_t latest = std::numeric_limits<std::int64_t>::min();
    std::int64_t offset = standard_;
    const auto consider = [&](std::int64_t moment, std::int64_t offset_after) {
        if (moment > utc || moment < latest) return;
        latest = moment;
        offset = offset_after;
    };
    for (const int distance : {-1, 0, 1}) {
        const std::chrono::year year = present + std::chrono::years(distance);
        consider(local_time_of_change(start_, year) - standard_, daylight_);
        consider(local_time_of_change(end_, year) - daylight_, standard_);
    }
    return offset;
}

std::int64_t ZoneRule::to_utc(std::int64_t local) const {
    const std::int64_t larger = std::max(standard_, daylight_);
    std::int64_t early = local - larger;
    std::int64_t late = local - std::min(standard_, daylight_);
    if (offset_at(early) == larger) return early;
    if (offset_at(late) != larger) return late;
    while (late - early > 1) {  // the clock jumps over `local` between these two
        const std::int64_t middle = early + (late - early) / 2;
        (offset_at(middle) == larger ? late : early) = middle;
    }
    return late;
}

}  // namespace starling::node
