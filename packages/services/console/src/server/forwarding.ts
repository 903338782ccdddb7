import { type IncomingMessage, request as send } from 'node:http'
import type { Duplex } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { PageError } from '../pages/page.ts'
import type { Sessions } from '../visitors/sessions.ts'
import { clearedCookie, cookieWith, readNodeId, readSecret } from './cookies.ts'

/** The consoles of the other nodes of a cluster. */
export interface ConsolePeers {
  /** The node of this console. */
  readonly nodeId: number
  /** Resolves with a connection to the console of a node, or with null if it has none or is unreachable. */
  connect(nodeId: number): Promise<Duplex | null>
}

/** Prevents loops. Its value says whether the forwarding console has a login. */
const FORWARDED = 'millrace-forwarded'

/**
 * Lets consoles run behind a load balancer without affinity. A browser's session, searches and other jobs live on one node,
 * which its cookie names, and the other nodes forward its requests there. If that node is gone, the browser starts anew here.
 */
export function addForwarding(
  server: FastifyInstance,
  peers: ConsolePeers,
  { hasLogin }: Pick<Sessions, 'hasLogin'>,
): void {
  const mode = hasLogin ? 'login' : 'open'
  server.addHook('onRequest', async (request, reply) => {
    // Nodes differ while security is rolled out, and a console with a login must not show the pages of an open one.
    if ((request.headers[FORWARDED] ?? mode) !== mode)
      return void (await reply.header('set-cookie', clearedCookie(request)).redirect('/', 303))
    const owner = readNodeId(request)
    // Authentication needs the address and the certificate of the browser's own connection.
    const isLogin = request.routeOptions.url === '/login'
    if (owner === peers.nodeId || isLogin || FORWARDED in request.headers) return
    const socket = owner === null ? null : await peers.connect(owner)
    if (socket !== null) return forward(request, reply, socket, mode).finally(() => socket.destroy())
    // Browsers send a cookie to all ports of a host, so one with a secret can be the session of another cluster.
    if (!hasLogin && (readSecret(request) ?? '') === '')
      reply.header('set-cookie', cookieWith({ secret: '', nodeId: peers.nodeId }, request))
  })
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
    // After an early response, the rest of the body would block the next request of the connection.
    raw.unpipe().resume()
  })
  const headers = { ...raw.headers, connection: 'keep-alive', [FORWARDED]: mode }
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const forwarded = send({ method, path, headers, createConnection: () => socket }, resolve)
    raw.pipe(forwarded.on('error', () => reject(connectionLost())))
  })
  const { connection: _, 'transfer-encoding': __, ...endToEnd } = response.headers
  reply.hijack().raw.writeHead(response.statusCode ?? 502, endToEnd)
  // A failure closes the browser's connection, which is the only way left to report it.
  await pipeline(response, reply.raw).catch(() => undefined)
}

function connectionLost(): PageError {
  return new PageError(
    502,
    'The connection to the node with your session was lost.',
    'Reload the page. If you submitted a change, check whether it was made.',
  )
}
