import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { type Address, type ByteHandler, MillraceError } from '@millrace/base'
import type { NodeConnector } from '@millrace/broker'
import { request as send } from '../http/builtin.ts'
import { StreamSocket } from '../http/stream-socket.ts'

/** The request timeout. Nodes respond within milliseconds, unless their event loop is blocked. */
const TIMEOUT_MS = 8_000
/** The HTTP statuses that a node returns when it is overloaded or not ready. */
const RETRIABLE: ReadonlySet<number> = new Set([429, 503])

/** An error response from a node. */
export class NodeResponseError extends MillraceError {
  /** The HTTP status code. */
  readonly status: number
  /** The response body, usually JSON. */
  readonly body: string

  constructor(status: number, body: string) {
    super('REQUEST_REFUSED', parseErrorMessage(body), { retriable: RETRIABLE.has(status) })
    this.status = status
    this.body = body
  }
}

/**
 * Fetches a path from a node's HTTP endpoint through its inter-node listener. Rejects with a `NodeResponseError` unless
 * the status is 200, and with `UNREACHABLE` if the node does not respond.
 */
export async function readFromNode(
  streams: NodeConnector,
  { node, address }: { readonly node: number; readonly address: Address | null },
  path: string,
): Promise<string> {
  if (address === null) throw new MillraceError('UNREACHABLE', `Node ${node} is unknown to this node.`)
  return readFrom(streams, address, path).catch((cause: Error) => {
    if (cause instanceof MillraceError) throw cause
    throw new MillraceError('UNREACHABLE', `Node ${node} does not respond: ${cause.message}`, {
      retriable: true,
      cause,
    })
  })
}

async function readFrom(streams: NodeConnector, to: Address, path: string): Promise<string> {
  const socket = connect(streams, to)
  try {
    return await new Promise<string>((resolve, reject) => {
      const signal = AbortSignal.timeout(TIMEOUT_MS)
      // Keep the connection open until the response is complete.
      const headers = { connection: 'keep-alive' }
      const request = send({ path, headers, signal, createConnection: () => socket }, (response) => {
        const { statusCode: status = 0 } = response
        text(response).then(
          (body) => (status === 200 ? resolve(body) : reject(new NodeResponseError(status, body))),
          (error: unknown) => reject(error as Error),
        )
      })
      request.once('error', reject).end()
    })
  } finally {
    socket.destroy()
  }
}

/** Resolves with a socket once the other node accepts the connection, or with null on refusal or timeout. */
export async function tryConnect(streams: NodeConnector, to: Address, timeoutMs: number): Promise<StreamSocket | null> {
  // Ignore errors here. The code that uses the socket adds its own handler.
  const socket = connect(streams, to).on('error', () => {})
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(timeoutMs) })
    return socket.destroyed ? null : socket
  } catch {
    socket.destroy()
    return null
  }
}

function connect(streams: NodeConnector, to: Address): StreamSocket {
  const handler: ByteHandler = {
    opened: () => void socket.emit('connect'),
    data: (chunk) => socket.handler.data(chunk),
    drained: () => {},
    closed: (why) => void socket.destroy(new Error(why)),
  }
  const socket = new StreamSocket(streams.connect(to, handler))
  return socket
}

function parseErrorMessage(body: string): string {
  try {
    const { message } = JSON.parse(body) as { readonly message?: unknown }
    return typeof message === 'string' ? message : body
  } catch {
    return body
  }
}
