// The local search. VitePress sends the functions in `miniSearch` to the browser as source text, so they cannot use
// anything outside their own bodies.
import type { DefaultTheme, MarkdownRenderer } from 'vitepress'

/**
 * Adds an anchor to each table row that begins with a multi-word identifier, such as `retention.ms` or
 * `NOT_CONTROLLER`.
 */
export function addRowAnchors(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push('row-anchors', ({ tokens }) => {
    const used = new Set<string>()
    for (const [index, token] of tokens.entries()) {
      if (token.type !== 'tr_open') continue
      const name = /^`(\w+[._A-Z][\w.]+)`/.exec(tokens[index + 2]?.content ?? '')?.[1]
      if (name === undefined || used.has(name)) continue
      used.add(name)
      token.attrSet('id', `row-${name}`)
    }
  })
}

export const search: DefaultTheme.LocalSearchOptions = {
  // VitePress indexes a page by section. To make table rows searchable, append each row that has an anchor as a
  // separate section.
  _render(source, env, markdown) {
    // Pages that show a source file are not indexed.
    if (/\.\w+\.md$/.test(env.relativePath)) return ''
    // Strip the language tags from code blocks. This skips syntax highlighting, which is slow and of no use to the
    // index.
    const html = markdown.render(source.replaceAll(/^```\w+/gm, '```'), env)
    const rows = Array.from(
      html.matchAll(/<tr id="row-(.+?)">(.*?)<\/tr>/gs),
      ([, name, cells]) => `<h2>${name}<a href="#row-${name}"></a></h2>${cells}\n`,
    )
    return html + rows.join('')
  },
  miniSearch: {
    options: {
      // A compound name is indexed both whole and word by word, so that the exact name ranks first.
      tokenize: (text) =>
        (text.replaceAll(/&#?\w+;/g, ' ').match(/\w+(?:\.\w+)*/g) ?? []).flatMap((name) => [
          ...new Set([name, ...name.split(/[._]|(?<=[a-z])(?=[A-Z])/)]),
        ]),
      // Drop filler words and reduce words to their stems, so that "producers" matches "produce".
      processTerm(term) {
        const filler = /^(?:an?|and|are|be|can|do|does|for|how|i|if|in|is|it|my|of|on|or|should|the|to|what|when|why)$/i
        if (filler.test(term)) return null
        return term.toLowerCase().replace(/(?<=^[a-z]{3,})(?:er)?(?:ie[sd]|y|ings?|ions?|e[sd]?|(?<!s)s)?$/, '')
      },
    },
    searchOptions: {
      prefix: (_term, index, terms) => index === terms.length - 1,
      fuzzy: (term) => term.length > 5 && 1,
      weights: { prefix: 0.15, fuzzy: 0.15 },
      boost: { title: 3, titles: 1.5, text: 2 },
      boostTerm: (term) => (/[._]/.test(term) ? 5 : 1),
      // Guides rank above the reference, and the reference ranks above everything else.
      boostDocument(id: string) {
        if (/^\/(?:api|internals|repository|reference\/benchmarks|#)/.test(id)) return 0.35
        if (id.includes('#row-')) return 0.5
        return id.startsWith('/reference/') ? 0.7 : 1
      },
    },
  },
}
