# docs/build-site builds the site from this file. It must suit the MkDocs of both Debian bookworm and trixie.
site_name: Flotilla
docs_dir: !ENV SITE_PAGES
use_directory_urls: false # The pages keep the relative links that they have in the repository.

theme:
  name: material
  font: false # The theme's fonts come from another host.
  features: [content.code.copy, navigation.top, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to the dark theme}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to the light theme}
extra:
  generator: false
extra_css: [site.css]
extra_javascript: [mermaid.js, site.js]

hooks: [site.hooks.py] # These derive the navigation from README.md.
plugins:
  - search:
      # Splitting at underscores and dots lets a part of a setting's name find it.
      separator: '[\s\-_.,:()\[\]="/?!]+'
  - literate-nav # expands the patterns in nav, so that a new page needs no entry

markdown_extensions:
  - sane_lists
  - tables
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # GitHub's anchors
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: diagram
          format: !!python/name:pymdownx.superfences.fence_div_format
        - name: text
          class: output
          format: !!python/name:pymdownx.superfences.fence_code_format
