"""What the programs ask of a broker, and what they expect."""
