-- The revenue of each product in each minute, counting only orders that were paid within 30 seconds.

-- The sink commits its transaction at each checkpoint, so this interval delays the results.
SET 'execution.checkpointing.interval' = '1 s';

CREATE TABLE orders (
  order_id BIGINT,
  product STRING,
  ordered_at TIMESTAMP(3),
  WATERMARK FOR ordered_at AS ordered_at - INTERVAL '5' SECOND
) WITH (
  'connector' = 'kafka',
  'topic' = 'example-orders',
  'properties.bootstrap.servers' = '${BOOTSTRAP}',
  'properties.isolation.level' = 'read_committed',
  'scan.startup.mode' = 'earliest-offset',
  'format' = 'json'
);

CREATE TABLE payments (
  order_id BIGINT,
  cents BIGINT,
  paid_at TIMESTAMP(3),
  WATERMARK FOR paid_at AS paid_at - INTERVAL '1' MINUTE
) WITH (
  'connector' = 'kafka',
  'topic' = 'example-payments',
  'properties.bootstrap.servers' = '${BOOTSTRAP}',
  'properties.isolation.level' = 'read_committed',
  'scan.startup.mode' = 'earliest-offset',
  'format' = 'json'
);

CREATE TABLE revenue (
  window_start TIMESTAMP(3),
  product STRING,
  orders BIGINT,
  cents BIGINT
) WITH (
  'connector' = 'kafka',
  'topic' = 'example-revenue',
  'properties.bootstrap.servers' = '${BOOTSTRAP}',
  'format' = 'json',
  'sink.delivery-guarantee' = 'exactly-once',
  -- Each job needs a prefix of its own. With POOLING, it reuses a few transactional ids.
  'sink.transactional-id-prefix' = 'example-revenue',
  'sink.transaction-naming-strategy' = 'POOLING',
  -- A job that stays down for longer than this loses the rows of its last checkpoint.
  -- Flink's default of one hour is more than brokers allow by default.
  'properties.transaction.timeout.ms' = '900000'
);

-- The bounds on time let Flink forget an order once no payment can match it.
CREATE VIEW paid_orders AS
SELECT o.product, o.ordered_at, p.cents
FROM orders o
JOIN payments p
  ON p.order_id = o.order_id
  AND p.paid_at BETWEEN o.ordered_at AND o.ordered_at + INTERVAL '30' SECOND;

INSERT INTO revenue
SELECT window_start, product, COUNT(*), SUM(cents)
FROM TABLE(TUMBLE(TABLE paid_orders, DESCRIPTOR(ordered_at), INTERVAL '1' MINUTE))
GROUP BY window_start, window_end, product;
