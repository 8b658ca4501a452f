// The table [tier] as the S3 client takes it.
#pragma once

#include "net/s3/options.h"
#include "settings/node_config.h"

namespace taffrail::tier {

inline s3::Options s3_options(const TierConfig& config) {
  return {.url = config.url,
          .endpoint = config.endpoint,
          .region = config.region,
          .path_style = config.path_style,
          .credentials = config.credentials,
          .credentials_file = config.credentials_file,
          .credentials_url = config.credentials_url,
          .role = config.role,
          .trusted_file = config.trusted_file,
          .encryption = config.encryption == "bucket" ? "" : config.encryption,
          .encryption_key = config.encryption_key};
}

}  // namespace taffrail::tier
