import type { ByteHandler, ByteStream, ByteStreams, Timer, World } from '@millrace/base'

/**
 * How long a connection waits for a broker that is starting. It is shorter than the timeouts of clients: some never recover from a broker that accepts a
 * connection and does not respond.
 */
const MAX_WAIT_US = 1_000_000

type Acceptor = Pick<ByteStreams, 'listen'>

/** Streams that accept client connections at once, so that a port in use is detected early, but read from them only after `open`. */
export interface GatedStreams {
  readonly streams: ByteStreams
  /** Does the same for other streams. */
  gated(streams: Acceptor): Acceptor
  open(): void
}

/**
 * Lets the first requests of clients wait until the broker has joined its cluster, because before that it cannot handle them correctly. When that takes long,
 * for example because logs are recovered, connections are closed, and clients go to another broker.
 */
export function gateStreams({ streams: inner, timers }: Pick<World, 'streams' | 'timers'>): GatedStreams {
  let waiting: Map<ByteStream, Timer> | null = new Map()
  const forget = (stream: ByteStream): void => {
    waiting?.get(stream)?.cancel()
    waiting?.delete(stream)
  }
  const gated = (streams: Acceptor): Acceptor => ({
    listen: (at, accept, done) => streams.listen(at, (stream) => hold(stream, accept(stream)), done),
  })
  const hold = (stream: ByteStream, handler: ByteHandler): ByteHandler => {
    if (waiting === null) return handler
    stream.pause()
    waiting.set(
      stream,
      timers.after(MAX_WAIT_US, () => stream.close()),
    )
    return {
      opened: () => handler.opened(),
      data: (chunk) => handler.data(chunk),
      readTarget: () => handler.readTarget?.() ?? null,
      drained: () => handler.drained(),
      closed: (why) => {
        forget(stream)
        handler.closed(why)
      },
    }
  }
  return {
    streams: { connect: (to, handler) => inner.connect(to, handler), ...gated(inner) },
    gated,
    open() {
      const held = waiting ?? new Map<ByteStream, Timer>()
      waiting = null
      for (const [stream, timer] of held) {
        timer.cancel()
        stream.resume()
      }
    },
  }
}
