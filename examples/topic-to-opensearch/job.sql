-- Keeps a search index in step with a compacted topic. A record's key is the id of its document,
-- a newer record replaces the document, and a tombstone deletes it.

-- Each checkpoint waits until OpenSearch has confirmed the writes before it.
SET 'execution.checkpointing.interval' = '1 s';

CREATE TABLE products (
  sku STRING,
  title STRING,
  cents INT,
  PRIMARY KEY (sku) NOT ENFORCED
) WITH (
  'connector' = 'upsert-kafka',
  'topic' = 'example-products',
  'properties.bootstrap.servers' = '${BOOTSTRAP}',
  'properties.isolation.level' = 'read_committed',
  'key.format' = 'raw',
  'value.format' = 'json',
  'value.fields-include' = 'EXCEPT_KEY'
);

CREATE TABLE search_index (
  sku STRING,
  title STRING,
  cents INT,
  PRIMARY KEY (sku) NOT ENFORCED
) WITH (
  'connector' = 'opensearch-2',
  'hosts' = 'http://127.0.0.1:${OPENSEARCH_PORT}',
  'index' = 'products',
  'sink.delivery-guarantee' = 'at-least-once'
);

INSERT INTO search_index
SELECT sku, title, cents FROM products;
