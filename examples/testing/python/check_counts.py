"""Fails unless counts.db agrees with a file of orders: check_counts.py FILE"""

import json
import sqlite3
import sys
from collections import Counter

with open(sys.argv[1]) as lines:
    placed = Counter(json.loads(line)["customer"] for line in lines)
counted = Counter(dict(sqlite3.connect("counts.db").execute("SELECT customer, orders FROM counts")))
for customer in placed | counted:
    if placed[customer] != counted[customer]:
        sys.exit(f"{customer} placed {placed[customer]} orders, not {counted[customer]}")
