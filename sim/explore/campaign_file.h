// A campaign as a result file in JSON, and as a report in JUnit's XML.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "sim/explore/campaign.h"

namespace taffrail::sim {

/// Equal campaigns give equal bytes.
std::string print_campaign(const Campaign& campaign);
/// The checksum covers the values, so a file may be indented differently or have other line ends.
/// Errors: kInvalid, which says whether the text is cut short, damaged or no result file at all.
Result<Campaign> parse_campaign(std::string_view text);

/// Makes any bytes safe as the text of an element or of an attribute in quotation marks.
std::string xml_text(std::string_view text);
/// A test case for each signature, one for the shards and one for the rates of `counters`.
std::string print_junit(const Campaign& campaign, const std::vector<DeclaredCounter>& counters);

}  // namespace taffrail::sim
