// docs/build-site puts this before the theme's search worker, so it sees each message first.
// The theme indexes only the words of a name such as retention.ms, group_stuck or --lag-limit, and
// reads a query's dashes and colons as operators. This also indexes each name as one hidden tag.
// A query that contains a known name then finds only the sections that have it.
{
  const SETUP = 0, QUERY = 2;
  const known = new Set();
  // The prefix keeps an ordinary word from matching the start of a tag.
  const tagsOf = (text) => (text.toLowerCase().match(/[a-z\d]+([._-][a-z\d]+)+/g) ?? [])
    .map((name) => "zz" + name.replace(/[._-]/g, ""));
  // The usual stop words would reduce "when not to use" to "use", and --from to nothing.
  const isKeyword = (word) => /^(when|no|not|--.*)$/.test(word) || lunr.stopWordFilter(word);

  addEventListener("message", ({ data: message }) => {
    if (message.type === SETUP) {
      const add = lunr.Builder.prototype.add;
      lunr.Builder.prototype.add = function (section) {
        this.pipeline.remove(lunr.stopWordFilter); // Only the query drops them, by isKeyword.
        const tags = [...new Set(tagsOf(`${section.title} ${section.text}`))];
        tags.forEach((tag) => known.add(tag));
        add.call(this, { ...section, tags }, { boost: section.boost }); // Bookworm's theme ignores the boost.
        this.fieldLengths[`tags/${section.location}`] = 1; // Otherwise a long table of names ranks last.
      };
    } else if (message.type === QUERY) {
      const tag = tagsOf(message.data).find((each) => known.has(each));
      const keywords = message.data.toLowerCase().split(/\s+/).filter(isKeyword);
      const words = keywords.join(" ").match(/\+?[\p{L}\d]+/gu) ?? [];
      message.data = (tag ? [`+${tag}`, ...words] : words).join(" ");
    }
  });
}
