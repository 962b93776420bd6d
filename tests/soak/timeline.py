"""Draw the steps, faults and outages of a run as one HTML file."""

import html
import time

COLOURS = {"command": "#3b5bdb", "fault": "#f08c00", "outage": "#868e96", "convergence": "#2f9e44", "violation": "#e03131"}
PIXELS_PER_SECOND = 2
ROW, MARGIN = 18, 100


def rows(spans):
    """Return (lane, spans) for each row. A lane gets as many rows as it has spans at one time."""
    found = []
    for span in sorted(spans, key=lambda it: (it.lane, it.start)):
        row = next((own for lane, own in found if lane == span.lane and own[-1].end <= span.start), None)
        if row is None:
            found.append((span.lane, [span]))
        else:
            row.append(span)
    return found


def render(title, spans, start, end):
    def x(when):
        return round(MARGIN + (min(when, end) - start) * PIXELS_PER_SECOND)

    def clock(when):
        return time.strftime("%T", time.localtime(min(when, end)))

    lanes = rows(spans)
    height = (len(lanes) + 1) * ROW
    shapes = [
        f'<path d="M{x(tick)} 0v{height}" stroke="#dee2e6"/><text x="{x(tick) + 2}" y="12">{clock(tick)}</text>'
        for tick in range(int(start), int(end), 60)
    ]
    for number, (lane, own) in enumerate(lanes, 1):
        shapes.append(f'<text y="{number * ROW + 12}">{html.escape(lane)}</text>')
        for span in own:
            text = html.escape(span.text)
            shapes.append(
                f'<svg x="{x(span.start)}" y="{number * ROW}" width="{max(3, x(span.end) - x(span.start))}" height="{ROW - 2}">'
                f'<title>{clock(span.start)} to {clock(span.end)}: {text}</title><rect width="100%" height="100%" fill="{COLOURS[span.kind]}"/>'
                f'<text x="2" y="12" fill="#fff">{text}</text></svg>'
            )
    legend = " ".join(f'<b style="color: {colour}">{kind}</b>' for kind, colour in COLOURS.items())
    picture = f'<svg width="{x(end) + MARGIN}" height="{height}" font-size="11">{"".join(shapes)}</svg>'
    return f'<!DOCTYPE html><meta charset="utf-8"><title>{html.escape(title)}</title><body style="font-family: sans-serif"><p>{html.escape(title)}: {legend}</p>{picture}'
