import type { IncomingMessage, ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { Address, ByteStreams, Done, World } from '@millrace/base'
import type { NodeConfig } from '../node-config.ts'
import { listenerStreams } from '../security/protections.ts'
import { type HttpCaller, httpProtection, isProbe } from './access.ts'
import { type HttpResponse, problem } from './routes.ts'
import { HttpConnections, type HttpLimits } from './connections.ts'
import { createServer } from './builtin.ts'
import { StreamServer } from './stream-server.ts'
import type { StreamSocket } from './stream-socket.ts'
import { inTimeSlices } from './time-slices.ts'

const MAX_HEADER_BYTES = 16 * 1024
const LIMITS: HttpLimits = { connections: 64, answers: 32 }

/** Handles a GET request for any path. A null `caller` has unrestricted access. */
type Read = (path: string, caller: HttpCaller | null) => Promise<HttpResponse>

/** Creates an endpoint with the TLS settings of a node, without starting it. `read` authorizes the requests. */
export async function protectedEndpoint(
  world: World,
  config: Pick<NodeConfig, 'security' | 'listeners'>,
  read: Read,
): Promise<HttpEndpoint> {
  return new HttpEndpoint(world, await listenerStreams(world, httpProtection(config).tls), read)
}

/** A read-only HTTP endpoint: /livez and /readyz for probes, /metrics for Prometheus, and more as JSON. */
export class HttpEndpoint {
  readonly read: Read
  private readonly world: World
  private readonly connections: HttpConnections
  private readonly server: StreamServer

  constructor(world: World, streams: Pick<ByteStreams, 'listen'>, read: Read) {
    this.world = world
    this.read = read
    this.connections = new HttpConnections(world, LIMITS)
    // Node's built-in timeouts do not apply here, because this server never calls `listen`.
    const server = createServer({ maxHeaderSize: MAX_HEADER_BYTES, keepAliveTimeout: 0 }, (request, response) => {
      this.respond(request, response).catch((error: unknown) => this.failed(request, response, error))
    })
    this.server = new StreamServer({ streams, server, connections: this.connections })
  }

  start(at: Address, done: Done<Address>): void {
    this.server.listen(at, done)
  }

  stop(): Promise<void> {
    return this.server.close()
  }

  private async respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = '/' } = request
    const path = url.split('?', 1)[0] as string
    const socket = request.socket as unknown as StreamSocket
    const hasCapacity = this.connections.begin(socket, isProbe(path))
    if (hasCapacity) response.once('close', () => this.connections.endRequest(socket, isProbe(path)))
    const isRead = method === 'GET' || method === 'HEAD'
    const { status, type, body, headers } = !hasCapacity
      ? BUSY
      : isRead
        ? await this.readFor(path, request)
        : NOT_ALLOWED
    response.writeHead(status, {
      'content-type': type,
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
      ...headers,
    })
    if (method === 'HEAD') response.end()
    else await pipeline(Readable.from(inTimeSlices(body)), response)
  }

  private readFor(path: string, { socket, headers }: IncomingMessage): Promise<HttpResponse> {
    const { remoteAddress: host, certificateSubject } = socket as unknown as StreamSocket
    return this.read(path, { host, certificateSubject, headers })
  }

  private failed(request: IncomingMessage, response: ServerResponse, error: unknown): void {
    // There is nothing to report if the client closed the connection during the response.
    if (request.socket.destroyed) return
    this.world.log.error({ url: request.url, error }, 'cannot handle an HTTP request')
    if (response.headersSent) return void response.destroy()
    const { status, type, body } = problem(
      500,
      'UNKNOWN_SERVER_ERROR',
      'The node could not handle the request because of an internal error. See its log.',
    )
    response.writeHead(status, { 'content-type': type })
    response.end([...body].join(''))
  }
}

const BUSY: HttpResponse = {
  ...problem(503, 'TOO_MANY_REQUESTS', 'The node is handling too many other requests. Try again in a second.'),
  headers: { 'retry-after': '1' },
}

const NOT_ALLOWED: HttpResponse = {
  ...problem(405, 'METHOD_NOT_ALLOWED', 'Only GET and HEAD are allowed: this endpoint is read-only.'),
  headers: { allow: 'GET, HEAD' },
}
