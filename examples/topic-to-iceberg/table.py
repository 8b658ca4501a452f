#!/usr/bin/env python3
"""Creates the table, or prints its rows as JSON. PyIceberg shares no code with the sink."""

import argparse
import json
from os import environ

from pyiceberg.catalog.sql import SqlCatalog
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.transforms import DayTransform
from pyiceberg.types import LongType, NestedField, StringType, TimestamptzType

SCHEMA = Schema(
    NestedField(1, "click_id", LongType(), required=True),
    NestedField(2, "page", StringType(), required=True),
    NestedField(3, "clicked_at", TimestamptzType(), required=True),
)
BY_DAY = PartitionSpec(PartitionField(3, 1000, DayTransform(), "day"))

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("action", choices=["create", "read"])
action = parser.parse_args().action

settings = {
    # PostgreSQL's client takes the address, the user and the password from the environment.
    "uri": "postgresql+psycopg2:///catalog",
    "warehouse": "s3://warehouse",
    "s3.endpoint": f"http://127.0.0.1:{environ['S3_PORT']}",
    # Without a region, PyIceberg would ask Amazon for that of the bucket.
    "s3.region": environ["AWS_REGION"],
    "s3.access-key-id": environ["S3_ACCESS_KEY"],
    "s3.secret-access-key": environ["S3_SECRET_KEY"],
}
catalog = SqlCatalog("lake", **settings)
if action == "create":
    catalog.create_namespace("shop")
    catalog.create_table("shop.clicks", SCHEMA, partition_spec=BY_DAY)
else:
    for row in catalog.load_table("shop.clicks").scan().to_arrow().to_pylist():
        print(json.dumps(row, default=str))
