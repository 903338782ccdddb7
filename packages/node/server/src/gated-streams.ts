import type { ByteHandler, ByteStream, ByteStreams, Timer, World } from '@millrace/base'

/**
 * How long a client connection may wait for the broker to start before it is closed. This is shorter than client
 * timeouts, because some clients never recover if a broker accepts a connection and does not respond.
 */
const MAX_WAIT_US = 1_000_000

type Acceptor = Pick<ByteStreams, 'listen'>

/**
 * Streams that accept client connections immediately, but do not read from them until `open` is called. This lets a
 * node bind its ports early in startup, and so find out quickly if a port is already in use.
 */
export interface GatedStreams {
  readonly streams: ByteStreams
  /** Wraps another acceptor, so that its connections also wait for `open`. */
  gated(streams: Acceptor): Acceptor
  open(): void
}

/**
 * Holds back client requests until the broker has joined its cluster and can handle them correctly. If that takes long,
 * for example during log recovery, connections are closed so that clients try another broker.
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
