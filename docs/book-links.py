#!/usr/bin/env python3
"""An mdBook preprocessor that replaces links to development notes and decision records by their paths. The book does not contain them."""

import json
import re
import sys

LINK = re.compile(r"\[([^\]]+)\]\((?:\.\./)?((?:development|decisions)/[^)#]+)[^)]*\)")


def replace_links(items):
    for item in items:
        if "Chapter" in item:
            chapter = item["Chapter"]
            chapter["content"] = LINK.sub(r"\1 (`docs/\2`)", chapter["content"])
            replace_links(chapter["sub_items"])


# mdBook first asks with arguments whether the renderer is supported. Exit code 0 means yes.
if len(sys.argv) == 1:
    _context, book = json.load(sys.stdin)
    replace_links(book["items"])
    json.dump(book, sys.stdout)
