import type { Server } from 'node:http'
import type { Address, ByteStream, ByteStreams, Done, Listener } from '@millrace/base'
import { promised } from '../promised.ts'
import type { HttpConnections } from './connections.ts'
import { StreamSocket } from './stream-socket.ts'

export interface StreamServerParts {
  readonly streams: Pick<ByteStreams, 'listen'>
  readonly server: Server
  readonly connections: HttpConnections
}

/** Runs a Node HTTP server on the streams of a node, which can use TLS or be simulated. */
export class StreamServer {
  private readonly parts: StreamServerParts
  private listener: Listener | null = null

  constructor(parts: StreamServerParts) {
    this.parts = parts
  }

  listen(at: Address, done: Done<Address>): void {
    const { streams, server, connections } = this.parts
    const accept = (stream: ByteStream): StreamSocket['handler'] => {
      const socket = new StreamSocket(stream)
      connections.add(socket)
      server.emit('connection', socket)
      return socket.handler
    }
    streams.listen(at, accept, (error, listener) => {
      if (error === null) this.listener = listener
      done(error, listener?.address)
    })
  }

  /** Accepts no further connections, and closes those that are open when `answered` resolves; at once without it. */
  async close(answered?: Promise<void>): Promise<void> {
    const { listener } = this
    this.listener = null
    if (listener !== null) await promised<void>((done) => listener.close(done))
    await answered
    this.parts.connections.closeAll()
  }
}
