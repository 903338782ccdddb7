import type { Address, ByteHandler, ByteStream, ByteStreams, Done, Listener, World } from '@millrace/base'

const PAUSE_US = 1_500_000
/** After a pause the port stays open for at least this long. */
const OPEN_US = 3_000_000

/**
 * A listener's port that can briefly refuse new connections, to look like a dead broker. Existing connections stay
 * open.
 */
export class PausablePort {
  private readonly world: World
  private readonly streams: Pick<ByteStreams, 'listen'>
  private accept: ((stream: ByteStream) => ByteHandler) | null = null
  /** The listening socket, or null while the port is closed. */
  private listener: Listener | null = null
  private openUntilUs = 0

  constructor(world: World, streams: Pick<ByteStreams, 'listen'>) {
    this.world = world
    this.streams = streams
  }

  listen(at: Address, accept: (stream: ByteStream) => ByteHandler, done: Done<Listener>): void {
    this.accept = accept
    this.streams.listen(at, accept, (error, listener) => {
      if (error !== null) return done(error, listener)
      this.listener = listener
      done(null, { address: listener.address, close: (closed) => this.close(closed) })
    })
  }

  pause(): void {
    const { listener, world } = this
    if (listener === null || world.clock.monotonicUs() < this.openUntilUs) return
    this.listener = null
    listener.close(() => world.timers.after(PAUSE_US, () => this.reopen(listener.address)))
  }

  private reopen(address: Address): void {
    const { world, accept } = this
    if (accept === null) return
    this.streams.listen(address, accept, (error, listener) => {
      if (error !== null) {
        world.log.error({ error }, `cannot reopen port ${address.port}: retrying; free the port`)
        return void world.timers.after(PAUSE_US, () => this.reopen(address))
      }
      if (this.accept === null) return listener.close(() => {})
      this.listener = listener
      this.openUntilUs = world.clock.monotonicUs() + OPEN_US
    })
  }

  private close(done: Done<void>): void {
    const { listener } = this
    this.accept = null
    this.listener = null
    if (listener === null) this.world.timers.endOfTurn(() => done(null))
    else listener.close(done)
  }
}
