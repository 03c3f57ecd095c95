#include "sim/report/page.hpp"

#include "sim/report/charts.hpp"
#include "sim/report/sheet.hpp"
#include "sim/report/svg.hpp"

#include <fmt/format.h>

namespace starling::sim {
namespace {

template <class Item, class Print>
std::string each_printed(const std::vector<Item>& items, std::string_view separator, Print print) {
    std::string text;
    for (const Item& item : items) {
        if (&item != items.data()) text += separator;
        text += print(item);
    }
    return text;
}

// ---- HTML

std::string icon_html(std::string_view tone) {
    if (tone.empty()) return {};
    return fmt::format(
        R"(<svg class="icon {}" viewBox="0 0 16 16" aria-hidden="true"><path d="{}"/></svg>)", tone,
        tone == "ok" ? "M2 8a6 6 0 1 0 12 0a6 6 0 1 0-12 0M5.5 8.2l1.7 1.7 3.3-3.7"
                     : "M8 2.3 14.2 13.2H1.8zM8 6.6v3M8 11.3v.1");
}

std::string card_html(std::string_view title, std::string_view hint, std::string_view body,
                      bool wide = true) {
    return fmt::format(R"(<section class="card{}"><div class="head"><h2>{}</h2>)"
                       R"(<span class="faint small">{}</span></div>{}</section>)"
                       "\n",
                       wide ? " sim-wide" : "", escaped(title), escaped(hint), body);
}

std::string violation_html(const std::string& line) {
    return fmt::format(R"(<div class="banner bad">{}<p>{}</p></div>)", icon_html("bad"),
                       escaped(line));
}

std::string figure_html(const SheetFigure& figure) {
    const bool is_over = figure.tone == "bad";
    return fmt::format(R"(<div class="gauge{}"><h2>{}</h2><p class="value">{}<small>{}</small></p>)"
                       R"(<p class="small line">{}<span class="{}">{}</span></p></div>)",
                       is_over ? " over" : "", escaped(figure.name), escaped(figure.value),
                       escaped(figure.unit), icon_html(figure.tone), is_over ? "bad" : "faint",
                       escaped(figure.note));
}

std::string count_html(const std::pair<std::string, std::string>& count) {
    return fmt::format("<div><dt>{}</dt><dd>{}</dd></div>", escaped(count.first),
                       escaped(count.second));
}

std::string chart_html(const SheetChart& chart) {
    return card_html(chart.title, chart.about,
                     R"(<div class="scroll" tabindex="0">)" + chart.picture.svg + "</div>",
                     chart.wide);
}

std::string invariant_html(const SheetInvariant& row) {
    const bool held = row.violations == 0;
    const std::string violated = held ? "" : with_commas(row.violations) + " violated of ";
    return fmt::format(R"(<li class="line">{}<code>{}</code><span class="push small num {}">)"
                       "{}{}</span></li>",
                       icon_html(held ? "ok" : "bad"), escaped(row.name), held ? "faint" : "bad",
                       violated, with_commas(row.checks));
}

std::string sheet_html(const Sheet& sheet) {
    std::string html = fmt::format(
        R"(<div class="stack tight"><div class="line wrap"><h1 class="title">{}</h1>)"
        R"(<span class="tag {}">{}</span></div><p class="soft">{}</p><pre class="code">{}</pre>)"
        R"(</div>{}<div class="card gauges">{}</div><dl class="strip">{}</dl>)"
        "\n",
        escaped(sheet.title), sheet.ok ? "ok" : "bad", escaped(sheet.verdict),
        escaped(sheet.summary), escaped(sheet.command),
        each_printed(sheet.violations, "", violation_html),
        each_printed(sheet.figures, "", figure_html), each_printed(sheet.counts, "", count_html));
    html += R"(<div class="two">)" + each_printed(sheet.charts, "", chart_html) + "</div>";
    html += card_html(
        "Invariants", "How often each was checked.",
        fmt::format(
            R"(<ul class="body sim-invariants">{}</ul>{})",
            each_printed(sheet.invariants, "", invariant_html),
            sheet.idle.empty() ? "" : R"(<p class="note">)" + escaped(sheet.idle) + "</p>"));
    html += card_html(
        "Scenario", "Save it as a file to run, change or shrink it.",
        R"(<div class="body"><pre class="code">)" + escaped(sheet.scenario) + "</pre></div>");
    return html;
}

// ---- JSON

std::string figure_json(const SheetFigure& figure) {
    return fmt::format(R"({{"name":{},"value":{},"unit":{},"note":{},"tone":{}}})",
                       script_string(figure.name), script_string(figure.value),
                       script_string(figure.unit), script_string(figure.note),
                       script_string(figure.tone));
}

std::string count_json(const std::pair<std::string, std::string>& count) {
    return fmt::format(R"({{"name":{},"value":{}}})", script_string(count.first),
                       script_string(count.second));
}

std::string chart_json(const SheetChart& chart) {
    return fmt::format(R"({{"title":{},"about":{},"wide":{},"picture":{}}})",
                       script_string(chart.title), script_string(chart.about), chart.wide,
                       chart.picture.json);
}

std::string invariant_json(const SheetInvariant& row) {
    return fmt::format(R"({{"name":{},"checks":{},"violations":{}}})", script_string(row.name),
                       row.checks, row.violations);
}

std::string sheet_json(const Sheet& sheet) {
    return fmt::format(
        R"({{"format":1,"title":{},"ok":{},"verdict":{},"summary":{},"command":{},)"
        R"("violations":[{}],"figures":[{}],"counts":[{}],"charts":[{}],"invariants":[{}],)"
        R"("idle":{},"scenario":{}}})",
        script_string(sheet.title), sheet.ok, script_string(sheet.verdict),
        script_string(sheet.summary), script_string(sheet.command),
        each_printed(sheet.violations, ",", script_string),
        each_printed(sheet.figures, ",", figure_json), each_printed(sheet.counts, ",", count_json),
        each_printed(sheet.charts, ",", chart_json),
        each_printed(sheet.invariants, ",", invariant_json), script_string(sheet.idle),
        script_string(sheet.scenario));
}

}  // namespace

std::string page_of(const ToldRun& run, const std::string& again) {
    return page_of(sheet_of(run, again));
}

std::string page_of(const Sheet& sheet) {
    return fmt::format(
        "<!doctype html>\n"
        R"(<html lang="en"><head><meta charset="utf-8">)"
        R"(<meta name="viewport" content="width=device-width">)"
        R"(<title>Starling simulation: {}</title><style>{}</style></head>)"
        R"(<body><main class="sim-page sim-report pad stack">{}</main>)"
        "\n"
        R"(<script type="application/json" id="starling-report">{}</script></body></html>)"
        "\n",
        escaped(sheet.title), report_style, sheet_html(sheet), sheet_json(sheet));
}

}  // namespace starling::sim
