import type { FastifyRequest } from 'fastify'

/**
 * The session cookie. It holds the session secret, followed by `.NODE_ID` if the console runs on a node. Scripts cannot
 * read it, and browsers omit it from cross-site requests.
 */
const NAME = 'millrace-console'
const ATTRIBUTES = 'Path=/; HttpOnly; SameSite=Strict'

type CookieRequest = Pick<FastifyRequest, 'headers' | 'protocol' | 'socket'>

interface SessionCookie {
  readonly secret: string
  /** The node that has the session; undefined for a standalone console. */
  readonly nodeId: number | undefined
}

export function readSecret(request: CookieRequest): string | undefined {
  return readCookie(request)?.split('.')[0]
}

/** Returns the ID of the node that holds this request's session, or null if the cookie has no node ID. */
export function readNodeId(request: CookieRequest): number | null {
  const id = /\.(\d{1,10})$/.exec(readCookie(request) ?? '')?.[1]
  return id === undefined ? null : Number(id)
}

function readCookie(request: CookieRequest): string | undefined {
  const name = nameFor(request)
  return (request.headers.cookie ?? '')
    .split(';')
    .map((cookie) => cookie.trim().split('='))
    .find(([one]) => one === name)?.[1]
}

/** Builds the session cookie. Over HTTPS it is marked `Secure`, so that it is never sent in plain text. */
export function cookieWith({ secret, nodeId }: SessionCookie, request: CookieRequest): string {
  const value = nodeId === undefined ? secret : `${secret}.${nodeId}`
  // Behind a proxy that ends HTTPS, only the origin of the login form tells what the browser uses.
  const isSecure = request.protocol === 'https' || request.headers.origin?.startsWith('https:') === true
  return `${nameFor(request)}=${value}; ${ATTRIBUTES}${isSecure ? '; Secure' : ''}`
}

export function clearedCookie(request: CookieRequest): string {
  return `${nameFor(request)}=; ${ATTRIBUTES}; Max-Age=0`
}

/**
 * Returns the cookie name, which includes the port. Browsers share cookies across ports, and one host can run several
 * consoles.
 */
function nameFor({ socket }: CookieRequest): string {
  return `${NAME}-${socket.localPort ?? 0}`
}
