"""Queries that are drawn for `taffrail sql` and for PostgreSQL, and the tables that they read."""
