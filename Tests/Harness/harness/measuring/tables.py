"""Markdown tables for reports."""


def table(head, rows, left):
    """A Markdown table that is also readable as text. The columns in `left` are aligned to the left."""
    widths = [max(3, *map(len, column)) for column in zip(head, *rows, strict=False)]

    def text(cells):
        return "| " + " | ".join(
            cell.ljust(width) if place in left else cell.rjust(width)
            for place, (cell, width) in enumerate(zip(cells, widths, strict=False))) + " |"
    rule = ["-" * width if place in left else "-" * (width - 1) + ":" for place, width in enumerate(widths)]
    return "\n".join(map(text, [head, rule, *rows]))
