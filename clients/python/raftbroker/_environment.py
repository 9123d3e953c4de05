"""Settings that gRPC reads when it is imported. The package imports this module first."""

import os

# Disable gRPC's fork support. It restarts gRPC's threads in the child, where they crash if the parent had a stream
# open.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
