"""Shows a terminal's screen each time that its bell rings, as a JSON array.

Each line of the input is the code of an asciicast event, a space, and the
event's data in hexadecimal.
"""

import hashlib
import json
import sys

import pyte

screens = []


class Screen(pyte.Screen):
    def bell(self, *args):
        cells = [[self.buffer[y][x] for x in range(self.columns)] for y in range(self.lines)]
        screens.append({
            "lines": ["".join(cell.data for cell in line) for line in cells],
            "attributes": [hashlib.sha256(repr(line).encode()).hexdigest()[:8] for line in cells],
            "cursor": [self.cursor.x, self.cursor.y],
        })


screen = Screen(80, 24)
stream = pyte.ByteStream(screen)
for line in sys.stdin:
    code, _, data = line.partition(" ")
    data = bytes.fromhex(data)
    if code == "o":
        stream.feed(data)
    elif code == "r":
        columns, rows = data.split(b"x")
        screen.resize(lines=int(rows), columns=int(columns))
json.dump(screens, sys.stdout)
