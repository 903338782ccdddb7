import type { Address, ByteHandler, ByteStream, ByteStreams } from '@millrace/base'
import { PROCESS } from '../../../../packages/sdk/client/src/process-world.ts'
import type { ClientSocket } from '../../../../packages/sdk/client/src/world.ts'
import type { Life, Network, Schedule } from '@millrace/sim-world'

const ROOM_BYTES = 65_536

/** Connects programs to real brokers, with the sockets that the client has in production. What arrives is an event of the program, so that it can be killed or paused. */
export class RealNetwork implements Pick<Network, 'streams' | 'breakStreams'> {
  private readonly schedule: Schedule
  private readonly open = new Map<RealStream, string>()
  private count = 0

  constructor(schedule: Schedule) {
    this.schedule = schedule
  }

  streams(host: string, life: Life): ByteStreams {
    const listen = (): never => {
      throw new Error('programs do not listen')
    }
    const connect = (to: Address, handler: ByteHandler): ByteStream => {
      const lane = `${life.name}/${this.count++}`
      const stream = new RealStream(to, handler, {
        post: (run) => void this.schedule.post(0, life, run, lane),
        ended: () => this.open.delete(stream),
      })
      this.open.set(stream, host)
      life.atEnd(() => stream.break())
      return stream
    }
    return { listen, connect }
  }

  /** All brokers are on this machine, so a program loses all its connections. */
  breakStreams(host: string): void {
    for (const [stream, owner] of this.open) if (owner === host) stream.break()
  }
}

interface StreamEvents {
  /** Runs something as an event of the program, in the order of the calls. */
  readonly post: (run: () => void) => void
  readonly ended: () => void
}

class RealStream implements ByteStream {
  readonly remote: string
  private readonly socket: ClientSocket
  private readonly events: StreamEvents
  private why = 'the other side closed the connection'
  private isClosed = false

  constructor(to: Address, handler: ByteHandler, events: StreamEvents) {
    const room = Buffer.alloc(ROOM_BYTES)
    this.remote = `${to.host}:${to.port}`
    this.events = events
    this.socket = PROCESS.connect(to, null, {
      room: () => room,
      take: (chunk) => {
        const bytes = Buffer.from(chunk)
        events.post(() => this.isClosed || handler.data(bytes))
      },
      opened: () => events.post(() => this.isClosed || handler.opened()),
      failed: (error) => (this.why = error.message),
      closed: () => {
        events.ended()
        events.post(() => handler.closed(this.why))
      },
    })
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    this.socket.write(parts, () => written !== undefined && this.events.post(written))
    return true
  }

  /** Slow readers are a matter of the simulator. */
  pause(): void {}

  resume(): void {}

  close(): void {
    this.isClosed = true
    this.why = 'closed here'
    this.socket.destroy()
  }

  /** The connection ends without the program. */
  break(): void {
    this.why = 'the connection broke'
    this.socket.destroy()
  }
}
