"""Client of distlog, a replicated commit log. `Client` blocks; `aio.Client` is for asyncio. Both have the same methods."""

# The library is loaded when one of its names is first used, so a process that only imports the package pays nothing for it.

import importlib.util

from . import exiting as exiting

TYPE_CHECKING = False  # type checkers take it for that of `typing`, which is slow to import

if TYPE_CHECKING:
    from .exports import *  # noqa: F403
else:
    def __getattr__(name: str) -> object:
        if name.isidentifier() and not name.startswith("_") and importlib.util.find_spec(f"{__name__}.{name}"):
            return importlib.import_module(f"{__name__}.{name}")
        if name == "__all__" or not name.startswith("_"):
            exports = importlib.import_module(f"{__name__}.exports")
            globals().update({each: getattr(exports, each) for each in (*exports.__all__, "__all__")})
        if name not in globals():
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return globals()[name]

    def __dir__() -> list[str]:
        return sorted({*__getattr__("__all__"), *globals()})
