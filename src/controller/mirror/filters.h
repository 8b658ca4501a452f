// Which topics of its source a mirror copies.
#pragma once

#include <string_view>

#include "controller/mirror/records.h"

namespace taffrail {

/// `name` is the topic's name at the source.
bool passes_filters(const MirrorSpec& spec, std::string_view name);
/// Whether the source's schema registry becomes this cluster's, as soon as the source has one.
bool copies_schemas(const MirrorSpec& spec);

}  // namespace taffrail
