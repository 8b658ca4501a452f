// Puts a list of fields (fields.h) into words. tests/cli/internals_test.cc makes the tables of
// docs/internals/formats.md from them, and so notices a change of a format.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "controller/fields.h"

namespace taffrail {

class FieldLister {
 public:
  /// The types and names of the fields of a `T`, such as "uuid `topic`, i32 `partition`".
  template <class T>
  static std::string list(auto fields) {
    T self{};
    FieldLister walk;
    fields(self, walk);
    return std::move(walk.text_);
  }

  template <class T>
  void operator()(const char* name, T& value) {
    // Every flag is set, so that the fields that depend on it are listed too.
    if constexpr (std::is_same_v<T, bool>) value = true;
    add(type(value), name);
  }
  template <class E>
  void one_of(const char* name, E, E first, E last) {
    add_range(name, static_cast<int>(first), static_cast<int>(last));
  }
  void number(const char* name, auto) { add("i8", name); }
  void quota(const char* name, const QuotaEntity&, const QuotaValues&) { add("quota", name); }
  void present(const char* name, auto& value) { (*this)(name, value.emplace()); }
  void disks(const char* name, const std::vector<DiskId>&) { add("disks", name); }
  template <class T>
  void each(const char* name, const std::vector<T>&, auto fields) {
    add_list(list<T>(fields), name);
  }

 private:
  void add(std::string_view type, const char* name);
  void add_list(std::string_view fields, const char* name);
  void add_range(const char* name, int first, int last);

  static const char* type(bool) { return "flag"; }
  static const char* type(int8_t) { return "i8"; }
  static const char* type(int16_t) { return "i16"; }
  static const char* type(int32_t) { return "i32"; }
  static const char* type(int64_t) { return "i64"; }
  static const char* type(uint64_t) { return "u64"; }
  static const char* type(double) { return "f64"; }
  static const char* type(const std::string&) { return "text"; }
  static const char* type(protocol::ErrorCode) { return "i16"; }
  static const char* type(BrokerId) { return "i32"; }
  static const char* type(WallTime) { return "time"; }
  static const char* type(const security::ScramKeys&) { return "keys"; }
  static const char* type(const Uuid&) { return "uuid"; }
  static const char* type(const ReplicaId&) { return "replica"; }
  static const char* type(const ConfigMap&) { return "configs"; }
  static const char* type(const BrokerRecord&) { return "broker"; }
  static const char* type(const TopicRecord&) { return "topic"; }
  static const char* type(const PartitionRecord&) { return "partition"; }
  template <class T>
  static std::string type(const std::optional<T>&) {
    return std::string("optional ") + type(T{});
  }
  template <class T>
  static std::string type(const std::vector<T>&) {
    return std::string("list of ") + type(T{});
  }
  template <class A, class B>
  static std::string type(const std::pair<A, B>&) {
    return std::string("(") + type(A{}) + ", " + type(B{}) + ")";
  }

  std::string text_;
};

struct ListedFields {
  std::string_view name;
  std::string fields;
};

/// The structures whose lists are private to commands.cc, trash_messages.cc and mirror/messages.cc.
std::vector<ListedFields> list_reply_fields();
std::vector<ListedFields> list_trash_fields();
std::vector<ListedFields> list_mirror_fields();

}  // namespace taffrail
