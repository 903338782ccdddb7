import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import type { IncomingHttpHeaders } from 'node:http'
import topLevelDomains from 'tlds' with { type: 'json' }

/** Names that the public DNS does not have, so that no stranger can let them lead to a server. */
const LOCAL = /^[^.]+$|\.(?:localhost|local|localdomain|internal|svc|lan|home|corp|home\.arpa|test)$/

/** How programs and pages may call a server. */
export interface KnownNames {
  /** Of the server itself. */
  readonly own: readonly string[]
  /** The domains of its network, such as `example.com`: see `localDomains`. */
  readonly domains: readonly string[]
  /** Further names from the settings; `*` stands for all. */
  readonly further: readonly string[]
  /** Whose pages may use the server, separated by commas; `*` stands for all. */
  readonly origin: string
  /** What to do for programs that use an unknown name, and for pages that are refused. Each server has its own settings for them. */
  readonly advice: { readonly name: string; readonly origin: string }
}

/**
 * Why a request is refused that a page of a stranger may have sent from a browser in the network; null if it did not. Such a page has a name of its own, which
 * its owner can let lead to the server, or else the browser tells in `Origin` where it comes from.
 */
export function strangerIn(
  headers: IncomingHttpHeaders,
  { own, domains, further, origin: allowed, advice }: KnownNames,
): string | null {
  const { host, origin } = headers
  if (host !== undefined && !further.includes('*')) {
    const name = nameIn(host)
    const isLocal = isIP(name) !== 0 || LOCAL.test(name) || domains.some((domain) => name.endsWith(`.${domain}`))
    const isPrivate = !isPublic(name) && !isOfBrowser(headers)
    if (!isLocal && !isPrivate && ![...own, ...further].some((one) => one.toLowerCase() === name))
      return `This server does not know the name ${name}. ${advice.name}`
  }
  if (origin === undefined || allowed === '*' || allowed.split(',').some((one) => one.trim() === origin)) return null
  // The page comes from the same address, but a proxy has changed `Host`. Pages cannot set this header, and browsers send it only over HTTPS and to localhost, where
  // no stranger can take over a name.
  if (headers['sec-fetch-site'] === 'same-origin') return null
  const from = URL.canParse(origin) ? new URL(origin) : null
  const isSame = from !== null && from.host === URL.parse(`${from.protocol}//${host ?? ''}`)?.host
  if (isSame || (from !== null && further.some((one) => one.toLowerCase() === nameIn(from.host)))) return null
  return `Pages of ${origin} may not use this server. ${advice.origin}`
}

/**
 * Whether a browser may have sent the request. Programs may use all names that are not public, such as `connect.kafka` in Kubernetes and Docker; pages may not,
 * because a stranger may get such a name when new domains become public. Browsers tell the languages of their users, which no page can prevent. So does Node's
 * `fetch`, but of the headers with `Sec-Fetch` it has only the mode, and browsers always have the site beside it.
 */
export function isOfBrowser(headers: IncomingHttpHeaders): boolean {
  const isOfNode = headers['sec-fetch-mode'] !== undefined && headers['sec-fetch-site'] === undefined
  return headers['accept-language'] !== undefined && !isOfNode
}

/** The domains in which this machine looks for short names. The machine knows itself only by its short name, but programs also call it by the whole one. */
export function localDomains(path = '/etc/resolv.conf'): readonly string[] {
  try {
    const lists = readFileSync(path, 'utf8').matchAll(/^(?:search|domain)[ \t]+(.*)$/gm)
    const domains = Array.from(lists, ([, list = '']) => list.toLowerCase().split(/\s+/)).flat()
    return domains.map((domain) => domain.replace(/\.$/, '')).filter((domain) => domain.includes('.'))
  } catch {
    return []
  }
}

/** The name or address in `name:port`, in the form in which it can be compared. */
function nameIn(host: string): string {
  const name = /^\[(.*)\]/.exec(host)?.[1] ?? host.replace(/:\d*$/, '')
  return name.toLowerCase().replace(/\.$/, '')
}

/**
 * Whether a name ends with a top-level domain in which people can have names today. Those with two letters are of countries, and `example` stands for all in
 * documentation.
 */
function isPublic(name: string): boolean {
  const last = name.slice(name.lastIndexOf('.') + 1)
  return /^(?:[a-z]{2}|xn--.*|example)$/.test(last) || topLevelDomains.includes(last)
}
