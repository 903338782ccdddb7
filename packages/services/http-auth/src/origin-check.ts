import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import type { IncomingHttpHeaders } from 'node:http'
import topLevelDomains from 'tlds' with { type: 'json' }

/** Names that the public DNS does not have, so that an attacker cannot use them for DNS rebinding. */
const LOCAL = /^[^.]+$|\.(?:localhost|local|localdomain|internal|svc|lan|home|corp|home\.arpa|test)$/

/** The host names and origins that a server accepts. */
export interface KnownNames {
  /** The names of the server itself. */
  readonly own: readonly string[]
  /** The domains of its network, such as `example.com`: see `localDomains`. */
  readonly domains: readonly string[]
  /** Additional names from the settings; `*` allows all. */
  readonly further: readonly string[]
  /** The allowed origins, separated by commas; `*` allows all. */
  readonly origin: string
  /** The fix for an unknown host name, and for a rejected origin. Each server has its own settings for them. */
  readonly advice: { readonly name: string; readonly origin: string }
}

/**
 * Why a request is rejected as a possible attack from a web page through a browser in the network; null if it is not. With DNS rebinding, `Host` has a name
 * that the attacker points at the server. In a cross-origin request, `Origin` has the attacker's site.
 */
export function originProblem(
  headers: IncomingHttpHeaders,
  { own, domains, further, origin: allowed, advice }: KnownNames,
): string | null {
  const { host, origin } = headers
  if (host !== undefined && !further.includes('*')) {
    const name = parseHostname(host)
    const isLocal = isIP(name) !== 0 || LOCAL.test(name) || domains.some((domain) => name.endsWith(`.${domain}`))
    const isPrivate = !isPublic(name) && !isFromBrowser(headers)
    if (!isLocal && !isPrivate && ![...own, ...further].some((one) => one.toLowerCase() === name))
      return `This server does not accept the host name ${name}. ${advice.name}`
  }
  if (origin === undefined || allowed === '*' || allowed.split(',').some((one) => one.trim() === origin)) return null
  // The request is same-origin, but a proxy has changed `Host`. Pages cannot set this header, and browsers send it only over HTTPS and to localhost, where
  // DNS rebinding is not possible.
  if (headers['sec-fetch-site'] === 'same-origin') return null
  const from = URL.canParse(origin) ? new URL(origin) : null
  const isSame = from !== null && from.host === URL.parse(`${from.protocol}//${host ?? ''}`)?.host
  if (isSame || (from !== null && further.some((one) => one.toLowerCase() === parseHostname(from.host)))) return null
  return `Cross-origin requests from ${origin} are not allowed. ${advice.origin}`
}

/**
 * Whether a browser may have sent the request. Other clients may use any name that is not public, such as `connect.kafka` in Kubernetes and Docker; browsers
 * may not, because an attacker may get such a name when new domains become public. Browsers send `Accept-Language`, which no page can prevent. So does Node's
 * `fetch`, but it sends only `Sec-Fetch-Mode`, which browsers always accompany with `Sec-Fetch-Site`.
 */
export function isFromBrowser(headers: IncomingHttpHeaders): boolean {
  const isOfNode = headers['sec-fetch-mode'] !== undefined && headers['sec-fetch-site'] === undefined
  return headers['accept-language'] !== undefined && !isOfNode
}

/** The DNS search domains of this machine. It knows itself only by its short name, but clients also use the fully qualified one. */
export function localDomains(path = '/etc/resolv.conf'): readonly string[] {
  try {
    const lists = readFileSync(path, 'utf8').matchAll(/^(?:search|domain)[ \t]+(.*)$/gm)
    const domains = Array.from(lists, ([, list = '']) => list.toLowerCase().split(/\s+/)).flat()
    return domains.map((domain) => domain.replace(/\.$/, '')).filter((domain) => domain.includes('.'))
  } catch {
    return []
  }
}

/** The host name or IP address in `name:port`, normalized for comparison. */
function parseHostname(host: string): string {
  const name = /^\[(.*)\]/.exec(host)?.[1] ?? host.replace(/:\d*$/, '')
  return name.toLowerCase().replace(/\.$/, '')
}

/**
 * Whether a name ends with a top-level domain in which names can be registered today. Those with two letters are country codes, and `example` stands for all in
 * documentation.
 */
function isPublic(name: string): boolean {
  const last = name.slice(name.lastIndexOf('.') + 1)
  return /^(?:[a-z]{2}|xn--.*|example)$/.test(last) || topLevelDomains.includes(last)
}
