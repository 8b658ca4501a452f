-- Copies a topic to files of JSON lines in an S3 bucket, with a folder for each day.

-- A file becomes visible at the first checkpoint after it was closed.
SET 'execution.checkpointing.interval' = '1 s';

CREATE TABLE clicks (
  click_id BIGINT,
  page STRING,
  clicked_at TIMESTAMP(3)
) WITH (
  'connector' = 'kafka',
  'topic' = 'example-clicks',
  'properties.bootstrap.servers' = '${BOOTSTRAP}',
  'properties.isolation.level' = 'read_committed',
  'scan.startup.mode' = 'earliest-offset',
  'format' = 'json'
);

CREATE TABLE archive (
  click_id BIGINT,
  page STRING,
  clicked_at TIMESTAMP(3),
  dt STRING
) PARTITIONED BY (dt) WITH (
  'connector' = 'filesystem',
  'path' = 's3://archive/clicks',
  'format' = 'json',
  -- In real use, close a file after minutes, so that there are fewer and larger files.
  'sink.rolling-policy.rollover-interval' = '3 s',
  'sink.rolling-policy.check-interval' = '1 s'
);

INSERT INTO archive
SELECT click_id, page, clicked_at, DATE_FORMAT(clicked_at, 'yyyy-MM-dd')
FROM clicks;
