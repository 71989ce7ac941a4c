"""Draws the bar charts of docs/benchmarks.md as SVG. The same data always gives the same text.

A chart is a list of panels: {"title": ..., "higher_is_better": ..., "bars": [{"label", "value", "low", "high"}]}.
Each panel has a linear scale of its own that starts at zero. A line across a bar spans from low to high."""

from html import escape
from typing import Any

Panel = dict[str, Any]

COLUMNS = 2
PANEL_WIDTH, LABEL_WIDTH, BAR_WIDTH_MAX = 420, 115, 235
MARGIN, TITLE_HEIGHT, ROW_HEIGHT, BAR_HEIGHT = 12, 26, 22, 16
FIRST_COLOR, OTHER_COLOR = "#1f6feb", "#a5adb7"


def number(value: float) -> str:
    """Three significant digits, or all digits before the point."""
    return f"{value:,.0f}" if value >= 100 or value == int(value) else f"{value:#.3g}".rstrip(".")


def _panel(panel: Panel, left: int, top: int) -> list[str]:
    direction = "higher" if panel["higher_is_better"] else "lower"
    lines = [f'<text x="{left}" y="{top + 14}"><tspan font-weight="bold">{escape(panel["title"])}</tspan>'
             f'<tspan fill="#57606a" font-size="11"> ({direction} is better)</tspan></text>']
    scale = BAR_WIDTH_MAX / (max(bar["high"] for bar in panel["bars"]) or 1)
    zero = left + LABEL_WIDTH
    for row, bar in enumerate(panel["bars"]):
        y = top + TITLE_HEIGHT + row * ROW_HEIGHT
        low, high = zero + bar["low"] * scale, zero + bar["high"] * scale
        lines += [
            f'<text x="{zero - 8}" y="{y + 12}" text-anchor="end">{escape(bar["label"])}</text>',
            f'<rect x="{zero}" y="{y}" width="{max(1, bar["value"] * scale):.1f}" height="{BAR_HEIGHT}" '
            f'fill="{OTHER_COLOR if row else FIRST_COLOR}"/>',
            f'<path d="M{low:.1f} {y + BAR_HEIGHT // 2}H{high:.1f}" stroke="#24292f"/>',
            f'<text x="{high + 6:.1f}" y="{y + 12}">{number(bar["value"])}</text>',
        ]
    return lines


def svg(panels: list[Panel]) -> str:
    panel_height = TITLE_HEIGHT + ROW_HEIGHT * max(len(panel["bars"]) for panel in panels) + MARGIN
    width = 2 * MARGIN + COLUMNS * PANEL_WIDTH
    height = MARGIN + panel_height * -(-len(panels) // COLUMNS)
    lines = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
             f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="12" fill="#24292f">',
             f'<rect width="{width}" height="{height}" fill="white"/>']
    for index, panel in enumerate(panels):
        row, column = divmod(index, COLUMNS)
        lines += _panel(panel, MARGIN + column * PANEL_WIDTH, MARGIN + row * panel_height)
    return "\n".join([*lines, "</svg>", ""])
