"""A client for dkv's REST API. Begin with Client."""
from ._client import Client
from ._data import Condition, Item, Operation, Result, TxnResult, compare, delete, get, put
from ._errors import Closed, ConditionFailed, ConfigError, Error, LeaseLost, Locked, Unavailable
from ._lease import Lease
from ._lock import Lock

__all__ = ["Client", "Closed", "Condition", "ConditionFailed", "ConfigError", "Error", "Item", "Lease", "LeaseLost",
           "Lock", "Locked", "Operation", "Result", "TxnResult", "Unavailable", "compare", "delete", "get", "put"]
