"""The Taffrail program. The module `taffrail.testing` runs its clusters for tests."""

import os

#: The absolute path of the program, which works whether or not the environment is activated.
PROGRAM: str = os.path.join(os.path.dirname(os.path.abspath(__file__)), "bin", "taffrail")
