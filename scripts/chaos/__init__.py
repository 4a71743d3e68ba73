"""A concurrent checker on real processes. In reading order: history, clients, cells, faults, scenario."""
