"""Detects monkey patching, under which gRPC's polling thread would block the whole process."""

import sys

_PATCHERS = {"gevent.monkey": ("is_module_patched", "threading"), "eventlet.patcher": ("is_monkey_patched", "thread")}


def require_native_threads() -> None:
    for name, (is_patched, module) in _PATCHERS.items():
        if (patcher := sys.modules.get(name)) and getattr(patcher, is_patched)(module):
            raise RuntimeError(
                f"{name} has replaced threads with greenlets, but this client needs native threads; use it in an "
                "unpatched process, for example with gunicorn --worker-class gthread or celery --pool prefork"
            )
