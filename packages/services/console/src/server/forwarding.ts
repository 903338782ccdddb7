import { once } from 'node:events'
import { type IncomingMessage, request as send } from 'node:http'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { PageError } from '../pages/page.ts'
import type { Sessions } from '../visitors/sessions.ts'
import { clearedCookie, cookieWith, readNodeId, readSecret } from './cookies.ts'

/** The consoles of the other nodes of a cluster. */
export interface ConsolePeers {
  readonly nodeId: number
  /** Connects to a node's console. Resolves with null if the node runs no console or is unreachable. */
  connect(nodeId: number): Promise<Duplex | null>
}

/**
 * The header that marks a forwarded request, to prevent loops. Its value says whether the forwarding console requires a
 * login.
 */
const FORWARDED = 'millrace-forwarded'
const LOGOUT_TIMEOUT_MS = 3_000

/**
 * Lets consoles run behind a load balancer without session affinity. A browser's session and jobs live on one node,
 * whose ID is in the session cookie. The other nodes forward the browser's requests to that node. If it is unreachable,
 * the browser starts over on the node that received the request.
 */
export function addForwarding(
  server: FastifyInstance,
  peers: ConsolePeers,
  { hasLogin }: Pick<Sessions, 'hasLogin'>,
): void {
  const mode = hasLogin ? 'login' : 'open'
  server.addHook('onRequest', async (request, reply) => {
    // Reject a request that was forwarded by a node with a different login mode. While security is being rolled out, a
    // node that requires a login could otherwise serve pages from a node that does not.
    if ((request.headers[FORWARDED] ?? mode) !== mode)
      return void (await reply.header('set-cookie', clearedCookie(request)).redirect('/', 303))
    const owner = readNodeId(request)
    // Logins are never forwarded, because authentication needs the browser's own address and certificate.
    const isLogin = request.routeOptions.url === '/login'
    if (owner === peers.nodeId || isLogin || FORWARDED in request.headers) return
    const socket = owner === null ? null : await peers.connect(owner)
    if (socket !== null) return forward(request, reply, socket, mode).finally(() => socket.destroy())
    // Do not overwrite a cookie that holds a session secret. Browsers share cookies across ports, so the session may
    // belong to another cluster's console on this host.
    if (!hasLogin && (readSecret(request) ?? '') === '')
      reply.header('set-cookie', cookieWith({ secret: '', nodeId: peers.nodeId }, request))
  })
}

/** Ends the request's session if another node has it. A node that cannot be reached has lost it or lets it expire. */
export async function logOutAtPeer(request: FastifyRequest, peers: ConsolePeers): Promise<void> {
  const owner = readNodeId(request)
  const socket = owner === null || owner === peers.nodeId ? null : await peers.connect(owner)
  if (socket === null) return
  const headers = { cookie: request.headers.cookie, [FORWARDED]: 'login' }
  const signal = AbortSignal.timeout(LOGOUT_TIMEOUT_MS)
  const logout = send({ method: 'POST', path: '/logout', headers, signal, createConnection: () => socket })
  await once(logout.end(), 'response').catch(() => undefined)
  logout.on('error', () => {}).destroy()
}

async function forward(
  { raw, method, url: path }: FastifyRequest,
  reply: FastifyReply,
  socket: Duplex,
  mode: 'login' | 'open',
): Promise<void> {
  if (raw.socket.destroyed) return void reply.hijack()
  reply.raw.once('close', () => {
    socket.destroy()
    // Drain the request body. If the response was sent before the whole body was read, the unread bytes would block the
    // next request on this connection.
    raw.unpipe().resume()
  })
  const headers = { ...raw.headers, connection: 'keep-alive', [FORWARDED]: mode }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const forwarded = send({ method, path, headers, createConnection: () => socket }, resolve)
    raw.pipe(forwarded.on('error', () => reject(connectionLost())))
  })
  const { connection: _, 'transfer-encoding': __, ...endToEnd } = response.headers
  reply.hijack().raw.writeHead(response.statusCode ?? 502, endToEnd)
  // The response has already started, so a failure can be reported only by closing the connection.
  await pipeline(response, reply.raw).catch(() => undefined)
}

function connectionLost(): PageError {
  return new PageError(
    502,
    'The connection to the node with your session was lost.',
    'Reload the page. If you submitted a change, check whether it was made.',
  )
}
