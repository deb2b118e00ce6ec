"""A hook of MkDocs. Pages link to files outside docs/, so the site gets those files too."""

import posixpath
import re
from pathlib import Path

from mkdocs.structure.files import File

OUTSIDE = ("CHANGELOG.md", "CONTRIBUTING.md", "examples")
RELATIVE_LINK = re.compile(r"(?<=\]\()(?![a-z]+:)[^)#\s]+")
TABLE_ROW = re.compile(r"^\|.*", re.MULTILINE)
CODE = re.compile(r"`[^`]*`")


def on_files(files, config):
    root = Path(config.config_file_path).parent
    for name in OUTSIDE:
        for path in sorted([root / name, *(root / name).rglob("*")]):
            uri = path.relative_to(root).as_posix()
            if path.is_file() and not re.search(r"/(\.|node_modules/)", uri):
                files.append(File(uri, str(root), config.site_dir, config.use_directory_urls))
    return files


def on_page_markdown(markdown, page, config, files):
    """Links follow the repository's layout, but docs/ is the root of the site."""
    uri = page.file.src_uri
    source = uri if uri.split("/")[0] in OUTSIDE else f"docs/{uri}"

    def relocate(link):
        target = posixpath.normpath(posixpath.join(posixpath.dirname(source), link[0]))
        # A file that the site lacks keeps a link that leaves the site, which MkDocs reports.
        if not target.startswith(("docs/", *OUTSIDE)):
            target = f"../{target}"
        return posixpath.relpath(target.removeprefix("docs/"), posixpath.dirname(uri) or ".")

    return TABLE_ROW.sub(unescape_bars, RELATIVE_LINK.sub(relocate, markdown))


def unescape_bars(row):
    """GitHub needs a backslash before a bar in a table's code. MkDocs would show it."""
    return CODE.sub(lambda code: code[0].replace("\\|", "|"), row[0])
