import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import type { IncomingHttpHeaders } from 'node:http'
import topLevelDomains from 'tlds' with { type: 'json' }

/** Matches host names outside the public DNS, which an attacker cannot use for DNS rebinding. */
const LOCAL = /^[^.]+$|\.(?:localhost|local|localdomain|internal|svc|lan|home|corp|home\.arpa|test)$/

/** The host names and origins that a server accepts. */
export interface KnownNames {
  /** The names of the server itself. */
  readonly own: readonly string[]
  /** The DNS domains of the server's network, such as `example.com`. See `localDomains`. */
  readonly domains: readonly string[]
  /** Additional names from the settings; `*` allows all. */
  readonly further: readonly string[]
  /** The allowed origins, separated by commas; `*` allows all. */
  readonly origin: string
  /**
   * The fixes to suggest for an unknown host name and for a rejected origin. Each server supplies its own texts,
   * because the servers have different settings.
   */
  readonly advice: { readonly name: string; readonly origin: string }
}

/**
 * Returns the reason to reject a request as a possible attack from a web page, or null if it is safe.
 *
 * With DNS rebinding, `Host` is a name that the attacker has pointed at this server. In a cross-origin request,
 * `Origin` is the attacker's site.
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
    if (!isLocal && !isPrivate && ![...own, ...further].some((known) => known.toLowerCase() === name))
      return `This server does not accept the host name ${name}. ${advice.name}`
  }
  if (origin === undefined || allowed === '*' || allowed.split(',').some((entry) => entry.trim() === origin))
    return null
  // Accept a same-origin request even if a proxy has changed `Host`. Pages cannot forge `Sec-Fetch-Site`, and browsers
  // send it only over HTTPS or to localhost, where DNS rebinding is impossible.
  if (headers['sec-fetch-site'] === 'same-origin') return null
  const from = URL.canParse(origin) ? new URL(origin) : null
  const isSame = from !== null && from.host === URL.parse(`${from.protocol}//${host ?? ''}`)?.host
  if (isSame || (from !== null && further.some((known) => known.toLowerCase() === parseHostname(from.host))))
    return null
  return `Cross-origin requests from ${origin} are not allowed. ${advice.origin}`
}

/**
 * Whether a browser may have sent the request. This matters because arbitrary private host names, such as
 * `connect.kafka`, are accepted only from other clients. If `.kafka` became a public domain, an attacker could register
 * that name and use it for DNS rebinding.
 *
 * Browsers always send `Accept-Language`. Node's `fetch` sends it too, but can be recognized because it sends
 * `Sec-Fetch-Mode` without `Sec-Fetch-Site`.
 */
export function isFromBrowser(headers: IncomingHttpHeaders): boolean {
  const isOfNode = headers['sec-fetch-mode'] !== undefined && headers['sec-fetch-site'] === undefined
  return headers['accept-language'] !== undefined && !isOfNode
}

/**
 * Returns this machine's DNS search domains. They are needed because the machine knows only its short host name, while
 * clients may use the fully qualified name.
 */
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
 * Whether a host name is under a public top-level domain. Every two-letter domain is assumed to be a country code.
 * `example` is also treated as public, because documentation uses it for public names.
 */
function isPublic(name: string): boolean {
  const last = name.slice(name.lastIndexOf('.') + 1)
  return /^(?:[a-z]{2}|xn--.*|example)$/.test(last) || topLevelDomains.includes(last)
}
