// Draws the Mermaid diagrams, and again when the theme changes. The theme's own support needs
// a different Mermaid in each Debian release.
const diagrams = [...document.querySelectorAll(".diagram")].map((node) => [node, node.textContent]);
let drawn = 0;

async function draw() {
  const isDark = document.body.dataset.mdColorScheme === "slate";
  mermaid.initialize({ startOnLoad: false, theme: isDark ? "dark" : "neutral" });
  for (const [node, source] of diagrams) {
    node.innerHTML = (await mermaid.render(`diagram-${drawn++}`, source)).svg;
  }
}

new MutationObserver(draw).observe(document.body, { attributeFilter: ["data-md-color-scheme"] });
draw();
