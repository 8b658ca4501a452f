"""Starts brokers and clients, puts them under load, and collects the results."""
