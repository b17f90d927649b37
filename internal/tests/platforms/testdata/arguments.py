"""Prints its arguments, and exits with 7."""

import json
import sys

print(json.dumps(sys.argv[1:]))
sys.exit(7)
