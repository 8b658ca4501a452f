// The two layouts that the keys of consumer, share and streams groups have in __consumer_offsets.
#pragma once

#include <string>

#include "protocol/fields.h"

namespace taffrail::protocol {

/// Types 3, 6, 11, 12, 15, 17, 20 and 23.
struct GroupRecordKey {
  static constexpr Api kApi = Api::record_key("GroupRecordKey");

  std::string group_id = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("group_id", self.group_id); }
  bool operator==(const GroupRecordKey&) const = default;
};

/// Types 5, 7, 8, 10, 13, 14, 19, 21 and 22.
struct MemberRecordKey {
  static constexpr Api kApi = Api::record_key("MemberRecordKey");

  std::string group_id = {};
  std::string member_id = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_id", self.group_id);
    walk("member_id", self.member_id);
  }
  bool operator==(const MemberRecordKey&) const = default;
};

}  // namespace taffrail::protocol
