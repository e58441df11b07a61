"""Updates docs/reference/performance.md: each measured section replaces the section of the same title, and the rest is kept."""


def sections(text):
    """The text before the first title, and the text below each title."""
    before, *rest = ("\n" + text).split("\n## ")
    return before.strip(), {part.split("\n", 1)[0]: part.split("\n", 1)[1].strip() for part in rest}


def write(path, lines):
    with open(path) as f:
        before, page = sections(f.read())
    page.update(sections("\n".join(lines))[1])
    with open(path, "w") as f:
        f.write("\n\n".join([before] + ["## %s\n\n%s" % section for section in page.items()]) + "\n")
