"""The cases of `rights`, and the two brokers that answer them."""
