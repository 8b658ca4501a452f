#include "schema/protobuf/builtin.h"

#include <fmt/core.h>
#include <google/protobuf/any.pb.h>
#include <google/protobuf/api.pb.h>
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/empty.pb.h>
#include <google/protobuf/field_mask.pb.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/timestamp.pb.h>
#include <google/protobuf/wrappers.pb.h>

#include <algorithm>

#include "base/check.h"

namespace taffrail::schema::protobuf {
namespace {

struct CommonFile {
  std::string_view name;          ///< Without ".proto". Its folder is the package.
  std::string_view needs;         ///< The file of google/protobuf/ that it imports, if any.
  std::string_view declarations;  ///< Only the published names, numbers and types.
};

constexpr CommonFile kCommonFiles[] = {
    {"confluent/meta", "descriptor", R"(
     message Meta { string doc=1; map<string,string> params=2; repeated string tags=3;
                    repeated Rule rules=4; }
     message Rule { string name=1; string doc=2; string expr=3; string sql=4; }
     extend google.protobuf.FileOptions { Meta file_meta=1088; }
     extend google.protobuf.MessageOptions { Meta message_meta=1088; }
     extend google.protobuf.FieldOptions { Meta field_meta=1088; }
     extend google.protobuf.EnumOptions { Meta enum_meta=1088; }
     extend google.protobuf.EnumValueOptions { Meta enum_value_meta=1088; })"},
    {"confluent/type/decimal", "",
     "message Decimal { bytes value=1; uint32 precision=2; int32 scale=3; }"},
    // Python's client has used this path.
    {"confluent/types/decimal", "", R"(import public "confluent/type/decimal.proto";)"},
    {"confluent/type/variant", "", "message Variant { bytes metadata=1; bytes value=2; }"},
    {"google/type/calendar_period", "", R"(
     enum CalendarPeriod { CALENDAR_PERIOD_UNSPECIFIED=0; DAY=1; WEEK=2; FORTNIGHT=3; MONTH=4;
                           QUARTER=5; HALF=6; YEAR=7; })"},
    {"google/type/color", "wrappers", R"(
     message Color { float red=1; float green=2; float blue=3;
                     google.protobuf.FloatValue alpha=4; })"},
    {"google/type/date", "", "message Date { int32 year=1; int32 month=2; int32 day=3; }"},
    {"google/type/datetime", "duration", R"(
     message DateTime { int32 year=1; int32 month=2; int32 day=3; int32 hours=4; int32 minutes=5;
       int32 seconds=6; int32 nanos=7;
       oneof time_offset { google.protobuf.Duration utc_offset=8; TimeZone time_zone=9; } }
     message TimeZone { string id=1; string version=2; })"},
    {"google/type/dayofweek", "", R"(
     enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED=0; MONDAY=1; TUESDAY=2; WEDNESDAY=3; THURSDAY=4;
                      FRIDAY=5; SATURDAY=6; SUNDAY=7; })"},
    {"google/type/decimal", "", "message Decimal { string value=1; }"},
    {"google/type/expr", "", R"(
     message Expr { string expression=1; string title=2; string description=3;
                    string location=4; })"},
    {"google/type/fraction", "", "message Fraction { int64 numerator=1; int64 denominator=2; }"},
    {"google/type/interval", "timestamp", R"(
     message Interval { google.protobuf.Timestamp start_time=1;
                        google.protobuf.Timestamp end_time=2; })"},
    {"google/type/latlng", "", "message LatLng { double latitude=1; double longitude=2; }"},
    {"google/type/localized_text", "",
     "message LocalizedText { string text=1; string language_code=2; }"},
    {"google/type/money", "",
     "message Money { string currency_code=1; int64 units=2; int32 nanos=3; }"},
    {"google/type/month", "", R"(
     enum Month { MONTH_UNSPECIFIED=0; JANUARY=1; FEBRUARY=2; MARCH=3; APRIL=4; MAY=5; JUNE=6;
                  JULY=7; AUGUST=8; SEPTEMBER=9; OCTOBER=10; NOVEMBER=11; DECEMBER=12; })"},
    {"google/type/phone_number", "", R"(
     message PhoneNumber { message ShortCode { string region_code=1; string number=2; }
       oneof kind { string e164_number=1; ShortCode short_code=2; } string extension=3; })"},
    {"google/type/postal_address", "", R"(
     message PostalAddress { int32 revision=1; string region_code=2; string language_code=3;
       string postal_code=4; string sorting_code=5; string administrative_area=6; string locality=7;
       string sublocality=8; repeated string address_lines=9; repeated string recipients=10;
       string organization=11; })"},
    {"google/type/quaternion", "",
     "message Quaternion { double x=1; double y=2; double z=3; double w=4; }"},
    {"google/type/timeofday", "",
     "message TimeOfDay { int32 hours=1; int32 minutes=2; int32 seconds=3; int32 nanos=4; }"},
};

// Standard options that later versions of Protobuf have added or removed, and that clients send.
constexpr std::string_view kLaterOptions = R"(
  syntax = "proto2";
  message FileOptions { optional bool php_generic_services=42; }
  message MessageOptions { optional bool deprecated_legacy_json_field_conflicts=11; }
  message EnumOptions { optional bool deprecated_legacy_json_field_conflicts=6; }
  message EnumValueOptions { optional bool debug_redact=3; }
  message FieldOptions {
    optional bool debug_redact=16; optional OptionRetention retention=17;
    repeated OptionTargetType targets=19;
    enum OptionRetention { RETENTION_UNKNOWN=0; RETENTION_RUNTIME=1; RETENTION_SOURCE=2; }
    enum OptionTargetType { TARGET_TYPE_UNKNOWN=0; TARGET_TYPE_FILE=1;
      TARGET_TYPE_EXTENSION_RANGE=2; TARGET_TYPE_MESSAGE=3; TARGET_TYPE_FIELD=4;
      TARGET_TYPE_ONEOF=5; TARGET_TYPE_ENUM=6; TARGET_TYPE_ENUM_ENTRY=7; TARGET_TYPE_SERVICE=8;
      TARGET_TYPE_METHOD=9; } })";

// Adds the declarations that the linked version of the library lacks.
template <class Proto>
void add_missing(const pb::RepeatedPtrField<Proto>& wanted, pb::RepeatedPtrField<Proto>& present) {
  for (const Proto& declaration : wanted) {
    const auto is_same = [&](const Proto& other) { return other.name() == declaration.name(); };
    if (std::none_of(present.begin(), present.end(), is_same)) *present.Add() = declaration;
  }
}

void add_later_options(pb::FileDescriptorProto& file) {
  pb::io::ArrayInputStream input(kLaterOptions.data(), static_cast<int>(kLaterOptions.size()));
  pb::io::Tokenizer tokens(&input, nullptr);
  pb::FileDescriptorProto later;
  CHECK(pb::compiler::Parser().Parse(&tokens, &later));
  for (pb::DescriptorProto& message : *file.mutable_message_type())
    for (const pb::DescriptorProto& more : later.message_type())
      if (more.name() == message.name()) {
        // The library reserves the name and the number of an option that it has removed.
        message.clear_reserved_name();
        message.clear_reserved_range();
        add_missing(more.field(), *message.mutable_field());
        add_missing(more.enum_type(), *message.mutable_enum_type());
      }
}

// Each file comes after those that it imports.
std::vector<const pb::FileDescriptor*> standard_files() {
  std::vector<const pb::FileDescriptor*> files;
  for (const pb::Descriptor* type :
       {pb::Any::descriptor(), pb::SourceContext::descriptor(), pb::Type::descriptor(),
        pb::Api::descriptor(), pb::FileOptions::descriptor(), pb::Duration::descriptor(),
        pb::Empty::descriptor(), pb::FieldMask::descriptor(), pb::Struct::descriptor(),
        pb::Timestamp::descriptor(), pb::BoolValue::descriptor()})
    files.push_back(type->file());
  return files;
}

std::unique_ptr<const Types> build_standard_types() {
  pb::DescriptorPool pool;
  std::vector<const pb::FileDescriptor*> files = standard_files();
  for (const pb::FileDescriptor*& file : files) {
    pb::FileDescriptorProto copy;
    copy_standard_file(file->name(), copy);
    file = pool.BuildFile(copy);
    CHECK(file != nullptr);
  }
  return types_of(files, *files[0]);
}

}  // namespace

bool copy_standard_file(std::string_view name, pb::FileDescriptorProto& out) {
  for (const pb::FileDescriptor* file : standard_files()) {
    if (file->name() != name) continue;
    file->CopyTo(&out);
    if (file == pb::FileOptions::descriptor()->file()) add_later_options(out);
    return true;
  }
  return false;
}

const Types& standard_types() {
  static const std::unique_ptr<const Types> types = build_standard_types();
  return *types;
}

std::string common_source(std::string_view name) {
  for (const CommonFile& file : kCommonFiles) {
    if (name != std::string(file.name) + ".proto") continue;
    std::string package(name.substr(0, name.rfind('/')));
    std::replace(package.begin(), package.end(), '/', '.');
    std::string source = fmt::format("syntax = \"proto3\"; package {};", package);
    if (!file.needs.empty())
      source += fmt::format("import \"google/protobuf/{}.proto\";", file.needs);
    return source.append(file.declarations);
  }
  return {};
}

}  // namespace taffrail::schema::protobuf
