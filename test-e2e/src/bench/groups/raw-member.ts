import { RawConnection } from './raw-connection.ts'
import type { HeartbeatStats } from './heartbeat-stats.ts'

export interface RawMemberOptions {
  readonly port: number
  readonly groupId: string
  readonly topic: string
  readonly topicId: string
  readonly partitions: number
  /** The heartbeat interval of the classic protocol. In the new protocol the coordinator sets it. */
  readonly heartbeatMs: number
  readonly stats: HeartbeatStats
}

const RETRY_MS = 1_000

/** A group member that only sends heartbeats. It counts errors and joins again after each. */
export abstract class RawMember {
  protected readonly options: RawMemberOptions
  private connection: RawConnection | null = null
  private timer: NodeJS.Timeout | null = null
  private isSteady = false
  private closed = false

  constructor(options: RawMemberOptions) {
    this.options = options
  }

  /** Connects, then joins the group. Resolves after the first attempt to connect. */
  open(): Promise<void> {
    return new Promise((resolve) => {
      const again = (error: Error): void => {
        this.options.stats.error(error.message)
        this.steady(false)
        this.later(RETRY_MS, () => void this.open())
        resolve()
      }
      this.connection = new RawConnection(this.options.port, {
        opened: () => {
          resolve()
          this.join()
        },
        ended: again,
      })
    })
  }

  close(): void {
    this.closed = true
    if (this.timer !== null) clearTimeout(this.timer)
    this.connection?.close()
  }

  protected abstract join(): void

  protected get wire(): RawConnection {
    if (this.connection === null) throw new Error('not open')
    return this.connection
  }

  protected later(ms: number, act: () => void): void {
    if (this.closed) return
    if (this.timer !== null) clearTimeout(this.timer)
    this.timer = setTimeout(act, Math.max(0, ms))
  }

  protected refused(what: string, code: number): void {
    this.options.stats.error(`${what} ${code}`)
    this.steady(false)
    this.later(RETRY_MS, () => this.join())
  }

  protected steady(isSteady: boolean): void {
    if (this.isSteady === isSteady) return
    this.isSteady = isSteady
    this.options.stats.steady += isSteady ? 1 : -1
  }
}
