"""Searches all that lies in the buckets for the markers of rows."""

from collections.abc import Mapping, Sequence

from cluster import Failure

from .location import Site
from .unpack import unpack

# The markers that belong in each site.
Markers = Mapping[str, Sequence[str]]
# For each marker that was found, the name of an object that holds it.
Found = dict[str, str]
# The content of the file with which a process checks its rights. A kill or a failed deletion leaves that file behind.
PROBE = b"Meridian checks its rights with this file. It may be deleted.\n"


def has(content: bytes, marker: str) -> bool:
    """A key may share its beginning with the one before it, so each half counts."""
    half = len(marker) // 2
    return marker[:half].encode() in content or marker[half:].encode() in content


def search(site: Site, keys: list[str], markers: Markers) -> tuple[Found, set[str | None]]:
    """Also gives the keys that the site's objects are encrypted with."""
    found: Found = {}
    used: set[str | None] = set()
    for name in site.store.names():
        # A write into a folder that a kill has cut off is never read, and ends within a frame.
        if (content := site.store.get(name)) is None or "#" in name or content == PROBE:
            continue
        unpacked = unpack(f"{site.region}: {name}", content, keys)
        used.add(unpacked.key)
        for marker in (marker for of_region in markers.values() for marker in of_region):
            if has(content + name.encode(), marker):
                raise Failure(f"{site.region}: {name} shows a marker to somebody without its key")
            if has(unpacked.plain, marker):
                found[marker] = name
    return found, used


def check(sites: list[Site], markers: Markers) -> None:
    """All markers lie in their own region's bucket, under its key, and none lies in another."""
    keys = [site.key for site in sites]
    at_home: dict[str, Found] = {}
    for site in sites:
        at_home[site.region], used = search(site, keys, markers)
        if abroad := [name for marker, name in at_home[site.region].items() if marker not in markers[site.region]]:
            raise Failure(f"rows of another region lie in the bucket of {site.region}: {abroad}")
        if set(markers[site.region]) - set(at_home[site.region]):
            raise Failure(f"a marker of {site.region} is not found in its own bucket")
        if used != {site.key}:
            raise Failure(f"not all objects of {site.region} are encrypted with its key")

    # A leak on purpose must be found.
    source, target = sites[:2]
    marker = markers[source.region][0]
    target.store.put("planted", source.store.get(at_home[source.region][marker]) or b"")
    found, _ = search(target, keys, markers)
    target.store.delete("planted")
    if found.get(marker) != "planted":
        raise Failure("the search misses an object that was copied to another region's bucket")
