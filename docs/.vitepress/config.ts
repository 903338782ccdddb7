// The VitePress configuration. `npm run docs` first writes the pages and the sidebar into .cache.
import type { MarkdownRenderer, UserConfig } from 'vitepress'
import { anchorOf } from '../../scripts/site/anchors.ts'
import sidebar from './.cache/sidebar.json' with { type: 'json' }
import { addRowAnchors, search } from './search.ts'

/** Escapes double braces, so that Vue displays them literally instead of evaluating them. */
function escapeBraces({ renderer: { rules } }: MarkdownRenderer): void {
  for (const name of ['text', 'code_inline']) {
    const render = rules[name]!
    rules[name] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;')
  }
}

export default {
  title: 'Millrace',
  description: 'The manual of Millrace, a Kafka-compatible event streaming platform',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  srcDir: '.vitepress/.cache/pages',
  cacheDir: '.vitepress/.cache/vite',
  metaChunk: true,
  ignoreDeadLinks: 'localhostLinks',
  markdown: {
    html: false,
    attrs: { disable: true },
    anchor: { slugify: anchorOf },
    config: (markdown) => void markdown.use(escapeBraces).use(addRowAnchors),
  },
  themeConfig: {
    nav: [
      { text: 'About', link: '/repository/README' },
      { text: 'API', link: '/api/client', activeMatch: '^/api/' },
    ],
    sidebar,
    search: { provider: 'local', options: search },
  },
  // The search index is one large chunk, which the browser loads only when the search box opens.
  vite: { server: { host: '127.0.0.1' }, build: { chunkSizeWarningLimit: 5000 } },
} satisfies UserConfig
