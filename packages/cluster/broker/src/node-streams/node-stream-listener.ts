import type {
  Accepted,
  Address,
  ByteHandler,
  ByteStream,
  ByteStreams,
  Done,
  Listener,
  PeerStream,
  Refusal,
  Timers,
} from '@millrace/base'
import { Hello } from '@millrace/rpc'
import { NodeStream } from './node-stream.ts'

/** The rejection of a tunnel that would occupy a reserved connection. */
export const NO_ROOM: Refusal = { refused: 'its remaining connections are reserved for Raft and replication' }

/** An incoming connection from another node or from this node itself. */
export interface NodeConnection {
  readonly hello: Hello
  readonly frames: PeerStream
  /** The peer's address, as `host:port`. */
  readonly remote: string
  /** The principal of the connection's requests, if it acts on behalf of a user. */
  readonly user?: string | null
}

/** Accepts inter-node connections of one kind, through the same interface as a client listener. */
export class NodeStreamListener implements Pick<ByteStreams, 'listen'> {
  private readonly timers: Timers
  private acceptBytes: ((stream: ByteStream) => ByteHandler) | null = null
  private readonly open = new Set<NodeStream>()

  constructor(timers: Timers) {
    this.timers = timers
  }

  listen(at: Address, accept: (stream: ByteStream) => ByteHandler, done: Done<Listener>): void {
    this.acceptBytes = accept
    const close = (closed: Done<void>): void => {
      this.acceptBytes = null
      for (const stream of this.open) stream.close()
      this.timers.endOfTurn(() => closed(null, undefined))
    }
    this.timers.endOfTurn(() => done(null, { address: at, close }))
  }

  /** Accepts a connection. `own` is this node's hello message. */
  accept({ hello, frames, remote, user }: NodeConnection, own: Hello): Accepted | Refusal {
    if (this.acceptBytes === null) return { refused: 'this node does not serve clients now' }
    if (hello.clusterId !== own.clusterId) return { refused: `another cluster: ${hello.clusterId}` }
    if (frames.usesReserve === true) return NO_ROOM
    const certificateSubject = user ?? undefined
    const stream = new NodeStream({ remote, certificateSubject, timers: this.timers, handler: null })
    stream.frames = frames
    const handler = this.acceptBytes(stream)
    this.open.add(stream)
    stream.handler = {
      opened: () => handler.opened(),
      data: (chunk) => handler.data(chunk),
      drained: () => handler.drained(),
      closed: (why) => {
        this.open.delete(stream)
        handler.closed(why)
      },
    }
    handler.opened()
    return { hello: Hello.encode({ ...own, purpose: hello.purpose }), handler: stream.peer }
  }
}
