import type { FastifyRequest } from 'fastify'

/** The cookie holds the session secret. Scripts cannot read it, and browsers do not send it with cross-site requests. */
const NAME = 'millrace-console'
const ATTRIBUTES = 'Path=/; HttpOnly; SameSite=Strict'

type Asked = Pick<FastifyRequest, 'headers' | 'protocol' | 'socket'>

export function secretIn(request: Asked): string | undefined {
  const name = nameFor(request)
  return (request.headers.cookie ?? '')
    .split(';')
    .map((cookie) => cookie.trim().split('='))
    .find(([one]) => one === name)?.[1]
}

/** Over HTTPS the cookie must never go over anything else. */
export function cookieWith(secret: string, request: Asked): string {
  return `${nameFor(request)}=${secret}; ${ATTRIBUTES}${request.protocol === 'https' ? '; Secure' : ''}`
}

export function clearedCookie(request: Asked): string {
  return `${nameFor(request)}=; ${ATTRIBUTES}; Max-Age=0`
}

/** Browsers send a cookie to all ports of a machine, and there can be a console at several of them. */
function nameFor({ socket }: Asked): string {
  return `${NAME}-${socket.localPort ?? 0}`
}
