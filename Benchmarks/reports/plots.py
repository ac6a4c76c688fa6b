"""Line charts as SVG. Both axes are logarithmic."""

import html
import math

WIDTH, HEIGHT = 720, 400
LEFT, RIGHT, TOP, BOTTOM = 72, 190, 44, 56
COLOURS = ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#9a7400", "#555555"]  # distinct with any colour vision


def short(number):
    for unit, name in ((1e6, "M"), (1e3, "k")):
        if number >= unit:
            return f"{number / unit:.3g}{name}"
    return f"{number:.3g}"


def decades(values):
    """Marks for an axis, as (value, label): the powers of ten around the values."""
    low, high = math.floor(math.log10(min(values))), math.ceil(math.log10(max(values)))
    return [(10 ** power, short(10 ** power)) for power in range(low, max(high, low + 1) + 1)]


def chart(title, across, up, lines, marks=None):
    """`lines` is {name: [(x, y)]}. `marks` are those of the horizontal axis, if they are not powers of ten."""
    xs = marks or decades([x for points in lines.values() for x, _ in points])
    ys = decades([y for points in lines.values() for _, y in points])

    def share(value, axis):
        return math.log(value / axis[0][0]) / math.log(axis[-1][0] / axis[0][0])

    def place(x, y):
        return round(LEFT + share(x, xs) * (WIDTH - LEFT - RIGHT), 1), round(HEIGHT - BOTTOM - share(y, ys) * (HEIGHT - TOP - BOTTOM), 1)

    def text(x, y, words, more=""):
        return f'<text x="{x}" y="{y}" {more}>{html.escape(words)}</text>'

    middle = 'text-anchor="middle"'
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{HEIGHT}" viewBox="0 0 {WIDTH} {HEIGHT}" role="img" '
             f'font-family="sans-serif" font-size="13" fill="#222"><title>{html.escape(title)}</title>',
             f'<rect width="{WIDTH}" height="{HEIGHT}" fill="#fff"/>', text(LEFT, 26, title, 'font-size="15" font-weight="bold"'),
             text((LEFT + WIDTH - RIGHT) / 2, HEIGHT - 12, across, middle),
             text(-(TOP + HEIGHT - BOTTOM) / 2, 20, up, f'{middle} transform="rotate(-90)"')]
    for value, label in xs:
        x, y = place(value, ys[0][0])
        parts += [f'<path d="M{x} {TOP}V{y}" stroke="#ddd"/>', text(x, y + 20, label, middle)]
    for value, label in ys:
        x, y = place(xs[0][0], value)
        parts += [f'<path d="M{x} {y}H{WIDTH - RIGHT}" stroke="#ddd"/>', text(x - 8, y + 4, label, 'text-anchor="end"')]
    for number, (name, points) in enumerate(lines.items()):
        colour, places, y = COLOURS[number % len(COLOURS)], [place(*point) for point in points], TOP + 10 + 22 * number
        parts.append(f'<polyline points="{" ".join(f"{x},{y}" for x, y in places)}" fill="none" stroke="{colour}" stroke-width="2"/>')
        parts += [f'<circle cx="{x}" cy="{y}" r="3" fill="{colour}"/>' for x, y in places]
        parts += [f'<path d="M{WIDTH - RIGHT + 16} {y}h18" stroke="{colour}" stroke-width="3"/>', text(WIDTH - RIGHT + 40, y + 4, name)]
    return "\n".join(parts + ["</svg>\n"])
