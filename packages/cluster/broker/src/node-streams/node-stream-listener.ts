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

/** A connection that another node opens, or this one to itself. */
export interface NodeConnection {
  readonly hello: Hello
  readonly frames: PeerStream
  /** Where the other side is, `host:port`. */
  readonly remote: string
  /** The principal of its requests, where that matters. */
  readonly user?: string | null
}

/** Accepts the connections of other nodes for one purpose, as a listener accepts those of clients. */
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

  /** `own` is the hello of this node. */
  accept({ hello, frames, remote, user }: NodeConnection, own: Hello): Accepted | Refusal {
    if (this.acceptBytes === null) return { refused: 'this node does not serve clients now' }
    if (hello.clusterId !== own.clusterId) return { refused: `another cluster: ${hello.clusterId}` }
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
