// Builds elements. Strings only ever become text nodes or attribute values, so no data is parsed as
// markup; the content security policy makes the browser reject any attempt to do so.

function build(element, classes, content) {
  element.classList.add(...classes);
  if (content[0]?.constructor === Object) {
    for (const [name, value] of Object.entries(content.shift())) {
      if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
      else if (value === true) element.setAttribute(name, "");
      else if (value !== false && value != null) element.setAttribute(name, value);
    }
  }
  return fill(element, content);
}

// h("a.brand", {href: "#/"}, "text", child, [more]). Children that are null or false are left out.
export function h(selector, ...content) {
  const [tag, ...classes] = selector.split(".");
  return build(document.createElement(tag), classes, content);
}

export function svg(selector, ...content) {
  const [tag, ...classes] = selector.split(".");
  return build(document.createElementNS("http://www.w3.org/2000/svg", tag), classes, content);
}

export function fill(element, ...content) {
  const children = content.flat(Infinity).filter((c) => c !== false && c !== "" && c != null);
  element.replaceChildren(...children);
  return element;
}

// Like fill for a list of elements, but keeps those that look the same, so that a refresh does not
// take away the focus or the selection.
export function patch(parent, elements) {
  const wanted = elements.filter(Boolean);
  wanted.forEach((element, i) => {
    const old = parent.children[i];
    if (!old) parent.append(element);
    else if (!old.isEqualNode(element)) old.replaceWith(element);
  });
  while (parent.children.length > wanted.length) parent.lastElementChild.remove();
}

export function address(...segments) {
  return `#/${segments.map(encodeURIComponent).join("/")}`;
}

export function link(text, ...segments) {
  return h("a.name", { href: address(...segments), title: text }, text);
}

const ICONS = {
  overview: "M4 4h7v8H4zM15 4h5v4h-5zM15 12h5v8h-5zM4 16h7v4H4z",
  server: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01",
  layers: "M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 16.5l9 5 9-5",
  people: "M9 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7M2.5 20a6.5 6 0 0 1 13 0" +
    "M16 4.3a3.5 3.5 0 0 1 0 6.4M18 14.6a6 6 0 0 1 3.5 5.4",
  arrows: "M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4",
  shield: "M12 3l8 3v6c0 4.5-3.5 7.5-8 9-4.5-1.5-8-4.5-8-9V6z",
  contrast: "M12 21a9 9 0 1 0 0-18 9 9 0 0 0 0 18M12 3v18M12 9l5-4M12 15l8-6.5M12 20l8.5-7",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  bucket: "M4 7a8 3 0 1 0 16 0A8 3 0 1 0 4 7l2 11a6 2.5 0 0 0 12 0l2-11",
  clock: "M12 21a9 9 0 1 0 0-18 9 9 0 0 0 0 18M12 7v5l3.5 2",
  exit: "M10 4H5v16h5M10 12h10M16 8l4 4-4 4",
  plus: "M12 5v14M5 12h14",
  play: "M7 5l12 7-12 7z",
  pause: "M8 5v14M16 5v14",
  check: "M5 12.5l4.5 4.5L19 7.5",
  alert: "M12 4l9 16H3zM12 10v4M12 17h.01",
  left: "M14 6l-6 6 6 6",
  right: "M10 6l6 6-6 6",
};

export function icon(name) {
  return svg("svg.icon", { viewBox: "0 0 24 24", "aria-hidden": "true" },
    svg("path", { d: ICONS[name] }));
}
