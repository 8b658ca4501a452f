#include "sim/explore/campaign_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/crc32c.h"
#include "base/printable.h"

namespace taffrail::sim {
namespace {

constexpr std::string_view kResultFormat = "taffrail campaign, format 1";
// A parsed value takes about 80 bytes. The merged file of 10,000 shards has under 100,000 values.
constexpr ptrdiff_t kResultValuesMax = 2'000'000;

/// Calls `field(name, member)` for each member that the file holds of a struct.
template <class T, class Field>
void each_field(T& value, Field&& field) {
  using Plain = std::remove_const_t<T>;
  if constexpr (std::is_same_v<Plain, SeedShard>) {
    field("first", value.first), field("end", value.end), field("index", value.index);
    field("count", value.count), field("done", value.done), field("cut_short", value.cut_short);
  } else if constexpr (std::is_same_v<Plain, KeptFailure>) {
    field("seed", value.seed), field("events", value.events), field("violation", value.violation);
    field("replay", value.replay), field("scenario", value.scenario);
  } else if constexpr (std::is_same_v<Plain, FailureGroup>) {
    field("count", value.count), field("cheapest", value.cheapest);
  } else {
    field("build", value.setup.build), field("flags", value.setup.choices);
    field("plant", value.setup.plant), field("shards", value.shards);
    field("seeds", value.seeds), field("failed", value.failed), field("events", value.events);
    field("simulated_us", value.simulated_us), field("signatures", value.signatures);
    field("reached", value.reached), field("noted", value.noted), field("struck", value.struck);
    field("acknowledged_per_mille", value.acked);
  }
}

template <class T>
concept IsJsonValue = std::is_integral_v<T> || std::is_same_v<T, std::string>;
template <class T>
concept IsJsonObject = requires { typename T::mapped_type; };
template <class T>
concept IsJsonArray = requires(T list) { list.emplace_back(); };

/// Adds to `json` if it is an object already.
template <class T>
void write_value(nlohmann::ordered_json& json, const T& value) {
  if constexpr (IsJsonValue<T>) {
    json = value;
  } else if constexpr (IsJsonObject<T>) {
    json = nlohmann::ordered_json::object();
    for (const auto& [key, item] : value) write_value(json[fmt::format("{}", key)], item);
  } else if constexpr (IsJsonArray<T>) {
    json = nlohmann::ordered_json::array();
    for (const auto& item : value) write_value(json.emplace_back(), item);
  } else {
    each_field(value,
               [&](const char* name, const auto& member) { write_value(json[name], member); });
  }
}

/// False if anything is absent or has another type.
template <class T>
bool read_value(const nlohmann::json& json, T& value) {
  bool good = true;
  if constexpr (IsJsonValue<T>) {
    good = std::is_same_v<T, bool> ? json.is_boolean()
           : std::is_integral_v<T> ? json.is_number_unsigned()
                                   : json.is_string();
    if (good) json.get_to(value);
    if constexpr (std::is_same_v<T, uint32_t>) good = good && json.get<uint64_t>() == value;
  } else if constexpr (IsJsonObject<T>) {
    if (!json.is_object()) return false;
    for (const auto& [text, item] : json.items()) {
      typename T::key_type key{};
      if constexpr (std::is_integral_v<typename T::key_type>)
        good = good && read_value(nlohmann::json::parse(text, nullptr, false), key);
      else
        key = text;
      good = good && read_value(item, value[key]);
    }
  } else if constexpr (IsJsonArray<T>) {
    if (!json.is_array()) return false;
    for (const nlohmann::json& item : json) good = good && read_value(item, value.emplace_back());
  } else {
    each_field(value, [&](const char* name, auto& member) {
      good = good && json.contains(name) && read_value(json[name], member);
    });
  }
  return good;
}

std::string dumped(const nlohmann::ordered_json& json, int indent) {
  return json.dump(indent, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

nlohmann::ordered_json with_checksum(const Campaign& campaign) {
  nlohmann::ordered_json json = {{"format", kResultFormat}};
  write_value(json, campaign);
  if (!campaign.setup.scenarios.empty()) json["scenarios"] = campaign.setup.scenarios;
  const uint32_t checksum = crc32c(as_bytes(dumped(json, -1)));
  json["checksum"] = fmt::format("{:08x}", checksum);
  return json;
}

bool shards_are_valid(const Campaign& campaign) {
  uint64_t done = 0;
  for (const SeedShard& shard : campaign.shards) {
    if (shard.index >= shard.count || shard.count > SeedShard::kCountMax ||
        shard.first >= shard.end || shard.done > shard.size())
      return false;
    done += shard.done;
  }
  return !campaign.shards.empty() && done == campaign.seeds;
}

}  // namespace

// XML cannot hold most control characters, not even as references.
std::string xml_text(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const char* begin = text.data();
    const uint32_t c = take_character(text).value_or(0);
    if (c == '&' || c == '<' || c == '>' || c == '"')
      out += fmt::format("&#{};", c);
    else if (c == 0xfffe || c == 0xffff)
      out += fmt::format("\\u{:04x}", c);
    else
      out += c == '\n' ? "\n" : printable({begin, text.data()});
  }
  return out;
}

std::string print_campaign(const Campaign& campaign) {
  return dumped(with_checksum(campaign), 1) + "\n";
}

Result<Campaign> parse_campaign(std::string_view text) {
  const auto begins_value = [](char c) { return c == '[' || c == '{' || c == ','; };
  if (std::ranges::count_if(text, begins_value) > kResultValuesMax)
    return fail(Errc::kInvalid, "the file has too many values to be a result file of `run --out`");
  const auto json = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (text.empty()) return fail(Errc::kInvalid, "the file is empty");
  if (json.is_discarded() && text.contains(kResultFormat))
    return fail(Errc::kInvalid, "the result file is cut short or damaged: it is not valid JSON");
  std::string format, checksum;
  if (!json.contains("format") || !read_value(json["format"], format) || format != kResultFormat)
    return fail(Errc::kInvalid, fmt::format("the file is not a whole result file of `run --out`, "
                                            "which is JSON in UTF-8 with the format \"{}\"",
                                            kResultFormat));
  Campaign campaign;
  if (!read_value(json, campaign) || !json.contains("checksum") ||
      !read_value(json["checksum"], checksum) ||
      (json.contains("scenarios") && !read_value(json["scenarios"], campaign.setup.scenarios)))
    return fail(Errc::kInvalid,
                "the result file is damaged: a field is absent or has a wrong type");
  if (with_checksum(campaign)["checksum"] != checksum)
    return fail(Errc::kInvalid, "the result file is damaged: its checksum does not match");
  if (!shards_are_valid(campaign))
    return fail(Errc::kInvalid, "the result file is damaged: its shards do not match its seeds");
  return campaign;
}

std::string print_junit(const Campaign& campaign, const std::vector<DeclaredCounter>& counters) {
  std::string cases;
  size_t tests = 0, failures = 0;
  const auto add_case = [&](std::string_view name, const std::vector<std::string>& lines) {
    ++tests;
    cases += fmt::format(R"(    <testcase classname="campaign" name="{}")", xml_text(name));
    if (lines.empty()) return (void)(cases += "/>\n");
    ++failures;
    cases += fmt::format(">\n      <failure message=\"{}\">", xml_text(lines.front()));
    for (const std::string& line : lines) cases += xml_text(line) + "\n";
    cases += "</failure>\n    </testcase>\n";
  };
  using Lines = std::vector<std::string>;
  add_case("no seed fails",
           campaign.failed == 0
               ? Lines()
               : Lines{fmt::format("{} of {} seeds failed", campaign.failed, campaign.seeds)});
  for (const auto& [signature, group] : campaign.signatures) {
    Lines lines = {
        fmt::format("{} of {} seeds failed with {}", group.count, campaign.seeds, signature)};
    for (const KeptFailure& kept : group.cheapest)
      lines.push_back(fmt::format("\nseed {} failed: {}\n  {}\n\n{}", kept.seed, kept.violation,
                                  kept.replay, kept.scenario));
    add_case(signature, lines);
  }
  add_case("every shard has ended", gaps_of(campaign.shards));
  add_case("the runs reach the declared rates", campaign.missed_rates(counters));
  return fmt::format(
      "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n"
      "  <testsuite name=\"{}\" tests=\"{}\" failures=\"{}\" errors=\"0\">\n{}  </testsuite>\n"
      "</testsuites>\n",
      xml_text(campaign.setup.build), tests, failures, cases);
}

}  // namespace taffrail::sim
