import { request as send } from 'node:http'
import { text } from 'node:stream/consumers'
import { type Address, type ByteHandler, MillraceError } from '@millrace/base'
import type { NodeConnector } from '@millrace/broker'
import { StreamSocket } from '../http/stream-socket.ts'

/** Nodes answer within milliseconds, unless their event loop is blocked. */
const TIMEOUT_MS = 8_000
/** What a node answers when it has no time, or cannot tell yet. */
const RETRIABLE: ReadonlySet<number> = new Set([429, 503])

/** A node has answered that it cannot tell what was asked for. */
export class NodeRefusal extends MillraceError {
  /** The status of HTTP. */
  readonly status: number
  /** The whole answer, usually JSON. */
  readonly body: string

  constructor(status: number, body: string) {
    super('REQUEST_REFUSED', messageIn(body), { retriable: RETRIABLE.has(status) })
    this.status = status
    this.body = body
  }
}

/** Reads a path of the HTTP endpoint at this address for other nodes. Rejects with a `NodeRefusal` unless the status is 200. */
export async function readFrom(streams: NodeConnector, to: Address, path: string): Promise<string> {
  const socket = connect(streams, to)
  try {
    return await new Promise<string>((resolve, reject) => {
      const signal = AbortSignal.timeout(TIMEOUT_MS)
      // The connection is kept until the whole answer is here.
      const headers = { connection: 'keep-alive' }
      const request = send({ path, headers, signal, createConnection: () => socket }, (response) => {
        const { statusCode: status = 0 } = response
        text(response).then(
          (body) => (status === 200 ? resolve(body) : reject(new NodeRefusal(status, body))),
          (error: unknown) => reject(error as Error),
        )
      })
      request.once('error', reject).end()
    })
  } finally {
    socket.destroy()
  }
}

function connect(streams: NodeConnector, to: Address): StreamSocket {
  const handler: ByteHandler = {
    opened: () => {},
    data: (chunk) => socket.handler.data(chunk),
    drained: () => {},
    closed: (why) => void socket.destroy(new Error(why)),
  }
  const socket = new StreamSocket(streams.connect(to, handler))
  return socket
}

function messageIn(body: string): string {
  try {
    const { message } = JSON.parse(body) as { readonly message?: unknown }
    return typeof message === 'string' ? message : body
  } catch {
    return body
  }
}
