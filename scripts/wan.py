"""Forwards IPv4 packets between TUN devices with delay and random loss, because not every kernel has netem.

It creates the devices wan1 to wanN, which the caller moves into network namespaces. A packet goes to the device whose number is
the last byte of its destination. On SIGTERM it prints how many packets it has forwarded and dropped.
"""

import argparse
import contextlib
import fcntl
import os
import random
import select
import signal
import struct
import sys
import time
from collections import deque

# From linux/if_tun.h.
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
DESTINATION_LAST_BYTE = 19
PACKET_BYTES_MAX = 65_535
# Further packets are dropped, as a full router would drop them.
IN_FLIGHT_MAX = 20_000


def create_device(name: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    return device


def forward(devices: dict[int, int], delay_s: float, loss: float) -> None:
    in_flight: deque[tuple[float, int, bytes]] = deque()
    forwarded = dropped = 0
    try:
        while True:
            wait_s = max(0.0, in_flight[0][0] - time.monotonic()) if in_flight else None
            for source in select.select(list(devices.values()), [], [], wait_s)[0]:
                packet = os.read(source, PACKET_BYTES_MAX)
                if packet[0] >> 4 != 4 or (target := devices.get(packet[DESTINATION_LAST_BYTE])) is None:
                    continue
                if random.random() < loss or len(in_flight) >= IN_FLIGHT_MAX:
                    dropped += 1
                else:
                    in_flight.append((time.monotonic() + delay_s, target, packet))

            while in_flight and in_flight[0][0] <= time.monotonic():
                _, target, packet = in_flight.popleft()
                # The device may not be up yet.
                with contextlib.suppress(OSError):
                    os.write(target, packet)
                    forwarded += 1
    finally:
        print(f"{forwarded} packets forwarded, {dropped} dropped")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--devices", type=int, required=True)
    parser.add_argument("--round-trip-ms", type=float, required=True)
    parser.add_argument("--loss-percent", type=float, required=True, help="in each direction")
    options = parser.parse_args()

    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    devices = {number: create_device(f"wan{number}") for number in range(1, options.devices + 1)}
    forward(devices, options.round_trip_ms / 2_000, options.loss_percent / 100)


if __name__ == "__main__":
    main()
