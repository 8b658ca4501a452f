#include "monitoring/exposition.h"

#include <fmt/core.h>

#include "base/text/utf8.h"

namespace taffrail::http {
namespace {

// "0.25", with as many digits as it takes.
std::string seconds_of(Duration time) {
  std::string text = fmt::format("{}.{:09}", time.ns / 1'000'000'000, time.ns % 1'000'000'000);
  while (text.back() == '0') text.pop_back();
  if (text.back() == '.') text.pop_back();
  return text;
}

// Prometheus refuses a whole page for one byte that is not UTF-8. Such a byte becomes U+FFFD and
// two hexadecimal digits. So do the bytes of U+FFFD itself, so that no two values become the same.
void add_label(std::string& text, std::string_view name, std::string_view value) {
  constexpr std::string_view kReplacement = "\xef\xbf\xbd";
  if (text.back() != '{') text += ',';
  text.append(name).append("=\"");
  while (!value.empty()) {
    const size_t length = value.starts_with(kReplacement) ? 0 : character_size(value);
    const char c = value.front();
    if (length == 0)
      text += fmt::format("{}{:02X}", kReplacement, static_cast<uint8_t>(c));
    else if (c == '\\' || c == '"' || c == '\n')
      text += {'\\', c == '\n' ? 'n' : c};
    else
      text += value.substr(0, length);
    value.remove_prefix(length == 0 ? 1 : length);
  }
  text += '"';
}

}  // namespace

void Exposition::begin(const Metric& metric) {
  name_ = metric.name;
  text_ += fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n", name_, metric.help, metric.type);
}

void Exposition::add(Labels labels, Duration value) { sample("", labels, {}, seconds_of(value)); }

void Exposition::add_histogram(Labels labels, std::span<const Duration> bounds,
                               std::span<const uint64_t> counts, Duration sum) {
  uint64_t all = 0;
  for (size_t i = 0; i < counts.size(); ++i) {
    all += counts[i];
    sample("_bucket", labels, i < bounds.size() ? seconds_of(bounds[i]) : "+Inf",
           std::to_string(all));
  }
  sample("_sum", labels, {}, seconds_of(sum));
  sample("_count", labels, {}, std::to_string(all));
}

void Exposition::sample(std::string_view suffix, Labels labels, std::string_view bound,
                        std::string_view value) {
  text_.append(name_).append(suffix);
  if (labels.size() > 0 || !bound.empty()) {
    text_ += '{';
    for (const auto& [name, of] : labels) add_label(text_, name, of);
    if (!bound.empty()) add_label(text_, "le", bound);
    text_ += '}';
  }
  text_.append(" ").append(value).append("\n");
}

}  // namespace taffrail::http
