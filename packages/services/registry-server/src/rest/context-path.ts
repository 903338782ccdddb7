import { DEFAULT_CONTEXT, plainContext, writeSubject } from '../subjects/names.ts'

/**
 * Rewrites a URL such as `/contexts/.test/subjects/orders` to `/subjects/:.test:orders`. Clients select a context by
 * appending `/contexts/NAME` to the registry's base URL.
 */
export function withoutContext(url: string): string {
  const [, written, path = '', query = ''] = /^\/contexts\/([^/?]+)\/([^?]+)(?:\?(.*))?$/.exec(url) ?? []
  const context = written === undefined ? null : parseContext(written)
  if (context === null) return url
  const prefix = writeSubject({ context, name: '' })
  const [area = '', ...others] = path.replace(/\/+$/, '').split('/')
  const [first, ...rest] = area === 'compatibility' ? others.slice(1) : others
  const qualified = qualifiedSegment(first, prefix)
  if (area === 'compatibility' && first !== undefined)
    return buildUrl(['compatibility', 'subjects', qualified, ...rest], query)
  if (area === 'config' || area === 'mode') return buildUrl([area, qualified, ...rest], query)
  if (area === 'subjects' && first !== undefined) return buildUrl([area, qualified, ...rest], query)
  if (area === 'subjects' || (area === 'schemas' && first === undefined))
    return buildUrl([area], qualifiedQuery(query, 'subjectPrefix', prefix))
  if (area === 'schemas' && first === 'ids')
    return buildUrl([area, ...others], qualifiedQuery(query, 'subject', prefix))
  return buildUrl([area, ...others], query)
}

/** Decodes a context name from a URL. Returns null if it is malformed, so that no route matches. */
function parseContext(written: string): string | null {
  try {
    const context = plainContext(decodeURIComponent(written))
    if (context.includes(':')) return null
    return context.startsWith(DEFAULT_CONTEXT) ? context : `${DEFAULT_CONTEXT}${context}`
  } catch {
    return null
  }
}

function isQualified(subject: string): boolean {
  return /^(?::|%3a)(?:\.|%2e|\*)/i.test(subject)
}

function qualifiedSegment(subject: string | undefined, prefix: string): string {
  if (subject === undefined) return encodeURIComponent(prefix)
  return isQualified(subject) ? subject : `${encodeURIComponent(prefix)}${subject}`
}

function qualifiedQuery(query: string, name: string, prefix: string): string {
  const parameters = new URLSearchParams(query)
  const given = parameters.get(name) ?? ''
  if (!isQualified(given)) parameters.set(name, `${prefix}${given}`)
  return parameters.toString()
}

function buildUrl(segments: readonly string[], query: string): string {
  const path = `/${segments.filter((segment) => segment !== '').join('/')}`
  return query === '' ? path : `${path}?${query}`
}
