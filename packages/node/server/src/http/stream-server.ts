import type { Server } from 'node:http'
import { type Address, type ByteStream, type ByteStreams, type Done, fromCallback, type Listener } from '@millrace/base'
import type { HttpConnections } from './connections.ts'
import { StreamSocket } from './stream-socket.ts'

export interface StreamServerDeps {
  readonly streams: Pick<ByteStreams, 'listen'>
  readonly server: Server
  readonly connections: HttpConnections
}

/** Runs a `node:http` server on `ByteStreams` instead of its own sockets. The streams can use TLS or be simulated. */
export class StreamServer {
  private readonly deps: StreamServerDeps
  private listener: Listener | null = null

  constructor(deps: StreamServerDeps) {
    this.deps = deps
  }

  listen(at: Address, done: Done<Address>): void {
    const { streams, server, connections } = this.deps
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

  /** Accepts no further connections, and closes those that are open. */
  async close(): Promise<void> {
    const { listener } = this
    this.listener = null
    if (listener !== null) await fromCallback<void>((done) => listener.close(done))
    this.deps.connections.closeAll()
  }
}
