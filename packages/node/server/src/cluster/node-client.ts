import { type Address, type ByteStream, type Codec, randomUuid, type Timer, timerMs, type World } from '@millrace/base'
import type { NodeConnector } from '@millrace/broker'
import type { Client, ClientOptions } from '@millrace/client'
import {
  type ClientSocket,
  type ClientTimer,
  type ClientWorld,
  createClientIn,
  type SocketHandler,
} from '@millrace/client/internal'

type HostWorld = Pick<World, 'clock' | 'timers' | 'random' | 'compute' | 'log'>

/**
 * The environment of an embedded client. It uses the node's clock and timers, and connects to brokers through
 * `streams`.
 */
export class NodeClientWorld implements ClientWorld {
  readonly principal: string | undefined
  private readonly world: HostWorld
  private readonly streams: NodeConnector

  constructor(world: HostWorld, streams: NodeConnector, principal?: string) {
    this.principal = principal
    this.world = world
    this.streams = streams
  }

  client(options: ClientOptions): Client {
    return createClientIn(this, options)
  }

  now(): number {
    return this.world.clock.monotonicUs() / 1000
  }

  wallMs(): number {
    return this.world.clock.wallMs()
  }

  random(): number {
    return this.world.random.uint32() / 2 ** 32
  }

  uuid(): string {
    return randomUuid(this.world.random)
  }

  after(ms: number, run: () => void): ClientTimer {
    return new NodeTimer(this.world.timers.after(timerMs(Math.max(1, ms)) * 1000, run))
  }

  every(ms: number, run: () => void): ClientTimer {
    const again = (): void => {
      timer = this.after(ms, again)
      run()
    }
    let timer = this.after(ms, again)
    return new NodeTimer({ cancel: () => timer.cancel() })
  }

  afterReading(run: () => void): ClientTimer {
    return new NodeTimer(this.world.timers.after(0, run))
  }

  compress(codec: Codec, bytes: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve, reject) =>
      this.world.compute.compress(codec, bytes, (error, packed) => (error === null ? resolve(packed) : reject(error))),
    )
  }

  warn(code: string, message: string): void {
    this.world.log.warn({ code, message }, 'warning from the embedded Kafka client')
  }

  connect(to: Address, _tls: null, handler: SocketHandler): ClientSocket {
    return new NodeSocket(this.streams, to, handler)
  }
}

/**
 * A timer of an embedded client. It needs no real `unref`: a stopping node closes its clients, so their timers cannot
 * keep the process alive.
 */
class NodeTimer implements ClientTimer {
  private readonly timer: Timer

  constructor(timer: Timer) {
    this.timer = timer
  }

  cancel(): void {
    this.timer.cancel()
  }

  unref(): this {
    return this
  }
}

class NodeSocket implements ClientSocket {
  private readonly stream: ByteStream
  private readonly handler: SocketHandler
  private isDestroyed = false

  constructor(streams: NodeConnector, to: Address, handler: SocketHandler) {
    this.handler = handler
    this.stream = streams.connect(to, {
      opened: () => handler.opened(),
      data: (chunk) => this.read(chunk),
      drained: () => {},
      closed: (why) => {
        if (!this.isDestroyed && why !== 'closed by the other side') handler.failed(new Error(why))
        handler.closed()
      },
    })
  }

  write(parts: readonly Uint8Array[], written?: (error?: Error | null) => void): void {
    this.stream.write(parts, () => written?.(this.isDestroyed ? new Error('the connection was closed') : null))
  }

  destroy(): void {
    this.isDestroyed = true
    this.stream.close()
  }

  private read(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length && !this.isDestroyed;) {
      const space = this.handler.room()
      const part = chunk.subarray(at, at + space.length)
      space.set(part)
      this.handler.take(space.subarray(0, part.length))
      at += part.length
    }
  }
}
