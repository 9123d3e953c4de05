"""Adds link targets outside docs to the site, so that the same links work on the site and in the repository.

A Markdown file becomes an ordinary page below repository/. A directory becomes its README or a list of its files. Any
other file becomes a plain page with its text, which is not indexed for search.
"""

import html
import os
import re
from pathlib import Path

from mkdocs.structure.files import File, InclusionLevel

DOCS = Path(__file__).resolve().parent.parent
ROOT = DOCS.parent
DECISIONS = DOCS / "design" / "decisions"

# Directories that builds and tools create.
GENERATED = {"target", "data", "dist", "node_modules", "__pycache__"}
# A search for an error reason should find its definition first.
SEARCH_FIRST = {"reference/errors.md"}
# Search ranks these pages lower, because they mention many terms that a guide explains.
BACKGROUND_PAGES = ("design/", "repository/CHANGELOG.md", "repository/CONTRIBUTING.md")
IMAGES = {".png", ".svg"}
CODE_OR_LINK = re.compile(r"(?ms)^ *```.*?^ *```|\]\((?![a-z]+:)(?P<path>[^)#\s]+)")
UNSEARCHED = "---\nsearch: {exclude: true}\n---\n"
PLAIN_PAGE = '<!doctype html><meta charset="utf-8"><meta name="color-scheme" content="light dark"><title>{name}</title><h1>{name}</h1><pre>{text}</pre>'

# The file or directory that each page shows, by the page's path on the site.
sources = {}


def on_config(config):
    """Lists the decisions in the navigation."""
    [design] = [entry["Design"] for entry in config.nav if "Design" in entry]
    [decisions] = [entry for entry in design if isinstance(entry, dict) and "Decisions" in entry]
    decisions["Decisions"] = [{"Overview": uri_of(DECISIONS)}, *map(uri_of, children(DECISIONS))]


def on_files(files, config):
    """Follows the links of all pages, and adds their targets."""
    sources.clear()
    sources.update({file.src_uri: DOCS / file.src_uri for file in files.documentation_pages()})
    unread = list(sources.values())
    while unread:
        page = unread.pop()
        for link in CODE_OR_LINK.finditer(content_of(page)):
            target = target_of(page, link)
            if target is None or files.get_file_from_path(uri := uri_of(target)):
                continue
            files.append(File.generated(config, uri, content=content_of(target), inclusion=InclusionLevel.NOT_IN_NAV))
            if uri.endswith(".md"):
                sources[uri] = target
                unread.append(target)


def on_page_markdown(markdown, page, **_):
    """Points each link to its target's location on the site. A broken link is left unchanged, and MkDocs reports it."""

    def moved(link):
        target = target_of(sources[page.file.src_uri], link)
        if target is None:
            return link.group()
        return "](" + os.path.relpath(uri_of(target), Path(page.file.src_uri).parent)

    if page.file.src_uri in SEARCH_FIRST:
        page.meta["search"] = {"boost": 3}
    elif page.file.src_uri.startswith(BACKGROUND_PAGES):
        page.meta.setdefault("search", {})["boost"] = 0.3
    return CODE_OR_LINK.sub(moved, markdown)


def target_of(page, link):
    """Returns the file or directory of the repository that a match of CODE_OR_LINK names, or None."""
    if link["path"] is None:
        return None
    target = ((page if page.is_dir() else page.parent) / link["path"]).resolve()
    if not target.exists() or not target.is_relative_to(ROOT):
        return None
    return target / "README.md" if (target / "README.md").exists() else target


def uri_of(source):
    """Returns the path on the site."""
    is_ours = source.is_relative_to(DOCS) and not source.is_relative_to(DOCS / "mkdocs") and source != DOCS / "site"
    path = source.relative_to(DOCS) if is_ours else "repository" / source.relative_to(ROOT)
    if source.is_dir():
        return (path / "index.md").as_posix()
    # MkDocs leaves out hidden files.
    uri = path.as_posix().replace("/.", "/_")
    return uri if is_ours or source.suffix in {".md", *IMAGES} else uri + ".html"


def content_of(source):
    """Returns the content served at uri_of(source)."""
    if source == DECISIONS:
        titles = {file.name: content_of(file).partition("\n")[0].removeprefix("# ") for file in children(source)}
        return UNSEARCHED + "# Decisions\n\n" + "".join(f"- [{title}]({name})\n" for name, title in titles.items())
    name = source.relative_to(ROOT)
    if source.is_dir():
        return f"{UNSEARCHED}# {name}\n\n" + "".join(f"- [`{file.name}`]({file.name})\n" for file in children(source))
    if source.suffix in IMAGES:
        return source.read_bytes()
    text = source.read_text("utf-8", "replace")
    # Without the theme, which would double the build time.
    return text if source.suffix == ".md" else PLAIN_PAGE.format(name=name, text=html.escape(text))


def children(directory):
    return sorted(file for file in directory.iterdir() if not file.name.startswith(".") and file.name not in GENERATED)
