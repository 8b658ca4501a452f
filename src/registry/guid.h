// The GUID of a schema, which is the same in every registry. Pure.
#pragma once

#include "base/schema_guid.h"
#include "registry/definition.h"

namespace taffrail::registry {

/// The MD5 digest of the text, references, metadata and rules, as Confluent's registry computes
/// it. It does not cover the type, so several ids may share one. Cost: about linear in the bytes.
SchemaGuid guid_of(const Definition& definition);

}  // namespace taffrail::registry
