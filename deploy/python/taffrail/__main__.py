"""The command `taffrail`, which replaces itself with the program."""

import os
import signal
import sys

from taffrail import PROGRAM


def main() -> None:
    # Python ignores these signals, and the program and its children would inherit that.
    for ignored in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(ignored, signal.SIG_DFL)
    try:
        os.execv(PROGRAM, [PROGRAM, *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"taffrail: cannot run {PROGRAM}: {error.strerror}")


if __name__ == "__main__":
    main()
