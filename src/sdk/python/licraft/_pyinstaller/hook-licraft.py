# ruff: noqa: N999 (PyInstaller finds a hook by this name)
"""Adds the C library to a frozen product. PyInstaller finds only the libraries that a program names literally."""

from pathlib import Path

binaries = [(str(library), "licraft") for library in Path(__file__).parents[1].glob("liblicraft.*")]
