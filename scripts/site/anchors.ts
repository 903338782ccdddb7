import { globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'

/** Returns the anchor that GitHub gives to a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-')
}

/** Checks the links of a built site. The check in VitePress covers neither anchors nor the sidebar. */
export function findBrokenLinks(directory: string): string[] {
  const files = globSync('**/*.html', { cwd: directory })
  const pages = new Map(
    files.map((file) => [`/${file.replaceAll(sep, '/')}`, readFileSync(join(directory, file), 'utf8')]),
  )
  return [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<a [^>]*?href="([^":]+)"/g)].flatMap(([, link = '']) => {
      const { pathname, hash } = new URL(link, `file://${page}`)
      const target = pages.get(pathname.replace(/\/$/, '/index.html'))
      const exists = target !== undefined && (hash === '' || target.includes(` id="${decodeURI(hash.slice(1))}"`))
      return exists ? [] : `${page} links to ${link}, which does not exist`
    }),
  )
}
