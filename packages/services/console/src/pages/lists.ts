import { countText, html, type Markup } from '@millrace/base'
import { buildUrl, type PageRequest } from './page.ts'

const ROWS = 100
export const MAX_ROWS = 2_000

/** The number of rows that the URL requests. Lists start with a hundred, and grow on scrolling. */
export function parseRowLimit({ rows }: PageRequest['query']): number {
  return Math.min(MAX_ROWS, Math.max(ROWS, Math.floor(Number(rows)) || ROWS))
}

/**
 * Renders a list's footer, with the number of rows shown and a link to more rows. `query` holds the current page's URL
 * parameters.
 */
export function renderFooter(
  path: string | readonly string[],
  query: PageRequest['query'],
  { found, shown }: { readonly found: number; readonly shown: number },
): Markup {
  const next = shown < found && shown < MAX_ROWS
  return html`<p class="foot end">
    ${found === 0 ? 'No rows' : `Rows 1 to ${countText(shown)} of ${countText(found)}`}
    ${next && html` <a data-more href="${buildUrl([path].flat(), { ...query, rows: shown + ROWS })}">More</a>`}
    ${shown === MAX_ROWS && shown < found && ' Filter by name to see the others.'}
  </p>`
}

/** Returns a filter that matches names by substring, or as a glob if the text contains `*`. */
export function nameFilter(text: string): (one: { readonly name: string }) => boolean {
  const wanted = text.trim().toLowerCase()
  if (!wanted.includes('*')) return ({ name }) => name.toLowerCase().includes(wanted)
  const [first = '', ...parts] = wanted.split('*')
  return ({ name }) => matchesGlob(name.toLowerCase(), first, parts)
}

/** Matches a glob in linear time, whatever the pattern. */
function matchesGlob(name: string, first: string, parts: readonly string[]): boolean {
  if (!name.startsWith(first)) return false
  let at = first.length
  for (const [index, part] of parts.entries()) {
    const isLast = index === parts.length - 1
    const found = isLast ? Math.max(at, name.length - part.length) : name.indexOf(part, at)
    if (found < 0 || !name.startsWith(part, found)) return false
    at = found + part.length
  }
  return at <= name.length
}

/** Returns the choice given in the URL if it is valid, or else the default, whose key is the empty string. */
export function parseChoice<T extends object>(choices: T, given: string | undefined): keyof T {
  return (given !== undefined && Object.hasOwn(choices, given) ? given : '') as keyof T
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : 1
}

/** Returns a comparator that puts the highest number first, and breaks ties by name. */
export function byNumber<T extends { readonly name: string }>(
  number: (item: T) => number | null,
): (a: T, b: T) => number {
  return (a, b) => (number(b) ?? 0) - (number(a) ?? 0) || byName(a, b)
}
