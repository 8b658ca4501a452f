// The XML in which S3 and its sources of credentials respond, read by Expat.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace taffrail::s3 {

struct Element {
  std::string name = {};
  std::string text = {};
  std::vector<Element> children = {};

  /// The text of the first descendant at a path such as "Error/Code"; empty if there is none.
  std::string text_at(std::string_view path) const;
};

/// Errors: kCorrupt, also for another root, a DOCTYPE, or too many or too deep elements.
Result<Element> parse_xml(std::string_view text, std::string_view root);

}  // namespace taffrail::s3
