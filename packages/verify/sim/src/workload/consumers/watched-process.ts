import type { Address } from '@millrace/base'
import type { ClientSocket, ClientTimer, SocketHandler } from '@millrace/client/internal'
import { type Api, decodeRequest, decodeResponse } from '@millrace/protocol'
import type { Incarnation, Schedule } from '@millrace/sim-world'
import { ClientProcess, type ProcessDeps } from '../programs/client-process.ts'

/**
 * Called with each request. The returned function is called with the response, or with null if the connection closes
 * first.
 */
export type Watcher<Q, R> = (request: Q, broker: Address) => (response: R | null) => void

interface Open {
  readonly api: Api
  readonly version: number
  readonly answered: (response: unknown) => void
}

/** A process whose requests and responses can be observed, and whose application can block the event loop. */
export class WatchedProcess extends ClientProcess {
  private readonly schedule: Schedule
  /** A separate simulated process for the events that must still fire while this process is paused. */
  private readonly outside: Incarnation
  private readonly watchers = new Map<number, readonly Watcher<unknown, unknown>[]>()
  private busyUntilUs = 0
  private stillUntilUs = 0

  constructor(deps: ProcessDeps) {
    super(deps)
    this.schedule = deps.env.schedule
    this.outside = this.schedule.newIncarnation(`machine of ${deps.name}`)
  }

  /** How long the current turn of the event loop has taken. */
  get turnMs(): number {
    return Math.max(0, this.busyUntilUs - this.schedule.nowUs) / 1_000
  }

  watch<Q, R>(api: Api<Q, R>, watcher: Watcher<Q, R>): void {
    this.watchers.set(api.key, [...(this.watchers.get(api.key) ?? []), watcher as Watcher<unknown, unknown>])
  }

  /**
   * Simulates `ms` of synchronous work. An event cannot consume virtual time, so this method instead moves the
   * process's clocks forward, and delays the process's next event until virtual time has caught up.
   */
  block(ms: number): void {
    this.busyUntilUs = Math.max(this.busyUntilUs, this.schedule.nowUs) + ms * 1_000
    this.stall(this.turnMs)
  }

  /** Suspends the process for `ms` milliseconds. */
  stall(ms: number): void {
    const { schedule, incarnation } = this
    const forUs = Math.round(ms * 1_000)
    this.stillUntilUs = Math.max(this.stillUntilUs, schedule.nowUs + forUs)
    schedule.pause(incarnation)
    schedule.post(forUs, this.outside, () => {
      if (schedule.nowUs >= this.stillUntilUs && !incarnation.over) schedule.resume(incarnation)
    })
  }

  override now(): number {
    return super.now() + this.turnMs
  }

  override wallMs(): number {
    return super.wallMs() + Math.floor(this.turnMs)
  }

  override after(ms: number, run: () => void): ClientTimer {
    return super.after(ms + this.turnMs, run)
  }

  override connect(to: Address, tls: null, handler: SocketHandler): ClientSocket {
    const open = new Map<number, Open>()
    const take = frameSplitter((frame) => {
      const id = frame.readInt32BE(0)
      const asked = open.get(id)
      open.delete(id)
      asked?.answered(decodeResponse(asked.api, asked.version, frame).value)
    })
    const socket = super.connect(to, tls, {
      room: () => handler.room(),
      take: (chunk) => (take(chunk), handler.take(chunk)),
      opened: () => handler.opened(),
      failed: (error) => handler.failed(error),
      closed: () => {
        for (const { answered } of open.values()) answered(null)
        handler.closed()
      },
    })
    const send = frameSplitter((frame) => {
      const watchers = this.watchers.get(frame.readInt16BE(0))
      if (watchers === undefined) return
      const { header, value } = decodeRequest(frame)
      const waiting = watchers.map((watcher) => watcher(value, to))
      const answered = (response: unknown): void => waiting.forEach((callback) => callback(response))
      open.set(header.correlationId, { api: header.api, version: header.apiVersion, answered })
    })
    return {
      write: (parts, written) => (send(...parts), socket.write(parts, written)),
      destroy: () => socket.destroy(),
    }
  }
}

/** Returns a function that takes bytes of a stream, and calls `each` with a copy of each complete frame. */
function frameSplitter(each: (frame: Buffer) => void): (...chunks: readonly Uint8Array[]) => void {
  let rest = Buffer.alloc(0)
  return (...chunks) => {
    rest = Buffer.concat([rest, ...chunks])
    while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE(0)) {
      const end = 4 + rest.readInt32BE(0)
      each(rest.subarray(4, end))
      rest = rest.subarray(end)
    }
  }
}
