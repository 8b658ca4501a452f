"""Requests that are sent without a client library."""
