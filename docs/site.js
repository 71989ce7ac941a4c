// Draws the Mermaid diagrams, and again when the theme changes. The theme's own support needs
// a different Mermaid in each Debian release.
const diagrams = [...document.querySelectorAll(".diagram")].map((node) => [node, node.textContent]);
let drawn = 0;

async function draw() {
  const isDark = document.body.dataset.mdColorScheme === "slate";
  mermaid.initialize({ startOnLoad: false, theme: isDark ? "dark" : "neutral" });
  for (const [node, source] of diagrams) {
    node.innerHTML = (await mermaid.render(`diagram-${drawn++}`, source)).svg;
    // A narrow screen scrolls the diagram, because smaller labels are unreadable.
    node.firstChild.style.minWidth = `${0.8 * node.firstChild.viewBox.baseVal.width}px`;
  }
}

new MutationObserver(draw).observe(document.body, { attributeFilter: ["data-md-color-scheme"] });
draw();

// Browsers break a line after any dash, also within an option such as --force.
for (const code of document.querySelectorAll(":not(pre) > code")) {
  code.innerHTML = code.innerHTML.replace(/(?<![\w-])--?[a-z][\w-]*/g, '<span class="option">$&</span>');
}
