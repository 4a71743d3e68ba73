"""Draws how the rates grow with the cells, as SVG."""

import math

COLOURS = ["#1f6fb2", "#b2521f", "#2e8540", "#7b3fa0", "#b21f5e", "#14808a", "#8a7414"]
LEFT, RIGHT, TOP, BOTTOM = 60, 520, 20, 280


def draw(rates: dict[str, dict[int, float]]) -> str:
    """Takes the rate of each load for each number of cells, and shows it as a multiple of the smallest cluster's."""
    sizes = sorted(next(iter(rates.values())))
    curves = {name: [of[cells] / of[sizes[0]] for cells in sizes] for name, of in rates.items()}
    linear = [cells / sizes[0] for cells in sizes]
    top = math.ceil(max(max(curve) for curve in [linear, *curves.values()]))

    def x(cells: int) -> float:
        return LEFT + (RIGHT - LEFT) * (cells - sizes[0]) / (sizes[-1] - sizes[0])

    def y(multiple: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * multiple / top

    def line(name: str, curve: list[float], colour: str, place: int) -> str:
        points = " ".join(f"{x(cells):.1f},{y(multiple):.1f}" for cells, multiple in zip(sizes, curve))
        return (
            f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="2"/>'
            f'<text x="{RIGHT + 12}" y="{TOP + 10 + 18 * place}" fill="{colour}">{name}</text>'
        )

    return "\n".join(
        [
            '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 620 330" font-family="sans-serif" font-size="13">',
            '<rect width="620" height="330" fill="white"/>',
            *(f'<path d="M{LEFT} {y(step):.1f}H{RIGHT}" stroke="#ddd"/>' for step in range(top + 1)),
            *(f'<text x="{LEFT - 8}" y="{y(step) + 4:.1f}" text-anchor="end">{step}</text>' for step in range(top + 1)),
            *(f'<text x="{x(cells):.1f}" y="{BOTTOM + 18}" text-anchor="middle">{cells}</text>' for cells in sizes),
            '<text x="290" y="320" text-anchor="middle">cells</text>',
            f'<text transform="translate(18 150) rotate(-90)" text-anchor="middle">rate, times that of {sizes[0]} cells</text>',
            line("linear", linear, "#999", 0),
            *(line(name, curve, COLOURS[at], at + 1) for at, (name, curve) in enumerate(curves.items())),
            "</svg>\n",
        ]
    )
