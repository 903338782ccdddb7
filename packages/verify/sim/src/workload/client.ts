import { type Address, Draw, type Random } from '@millrace/base'
import type { Operation } from '@millrace/history-checker'
import type { Life, Schedule } from '@millrace/sim-world'
import type { Bench } from './types.ts'
import { ClusterView } from './cluster-view.ts'
import { Connections } from './connections.ts'
import type { PlannedTopic, WorkloadOptions, WorkloadRates } from './shape.ts'
import type { WireConnection } from './wire.ts'

/** What the clients of a workload share. */
export interface Crowd {
  readonly bench: Bench
  readonly bootstrap: readonly Address[]
  readonly epochMs: number
  readonly rates: WorkloadRates
  readonly topics: PlannedTopic[]
  /** Topics that are deleted and created again; null in runs without them. */
  readonly recurring: { readonly names: readonly string[] } | null
  /** No client starts new operations. */
  readonly quiet: boolean
  /** Adds an operation to the history. */
  begun(operation: Operation): void
  /** An operation has completed, and its outcome is set. It is added to the history if it is not there yet. */
  ended(operation: Operation): void
  /** A broker reports missing records. Absent if that cannot be checked. */
  readonly denied?: WorkloadOptions['denied']
}

/** The task of a client: producer, consumer, admin and others. */
export interface Role {
  /** Called when a connection is ready, when the metadata has changed, and after a pause. */
  wake(): void
  /** The client has exited. Its pending operations never complete. */
  died?(): void
}

export interface ClientOptions {
  readonly host: string
  /** Unique in the run. The values that the client sends start with it. */
  readonly name: string
  readonly random: Random
  /** The number of its first connection. */
  readonly firstConnection: number
}

/** One process of a client: its connections, its metadata and its role. */
export class SimClient {
  readonly name: string
  readonly life: Life
  readonly schedule: Schedule
  readonly draw: Draw
  readonly crowd: Crowd
  readonly connections: Connections
  readonly view: ClusterView
  private role: Role | null = null
  private readonly dial: () => Connections

  constructor(crowd: Crowd, options: ClientOptions) {
    const { schedule, network } = crowd.bench
    this.crowd = crowd
    this.name = options.name
    this.schedule = schedule
    this.draw = new Draw(options.random)
    this.life = schedule.newLife(options.name)
    const parts = {
      schedule,
      streams: network.streams(options.host, this.life),
      life: this.life,
      draw: new Draw(options.random.fork('wire')),
      clientId: options.name,
      requestTimeoutUs: crowd.rates.requestTimeoutUs,
    }
    const wake = (): void => this.wake()
    this.connections = new Connections(parts, options.firstConnection, { wake, lost: () => this.view.doubt() })
    let next = options.firstConnection + OTHER_CONNECTIONS
    this.dial = () => {
      const first = next
      next += CONNECTIONS_OF_A_SET
      return new Connections(parts, first, { wake, lost: wake })
    }
    this.view = new ClusterView(parts, this.connections, crowd.bootstrap, wake)
  }

  get nowUs(): number {
    return this.schedule.nowUs
  }

  get nowMs(): number {
    return this.crowd.epochMs + Math.floor(this.schedule.nowUs / 1000)
  }

  /** Creates separate connections for requests with long waits, which would block other requests on the same connection. */
  newConnections(): Connections {
    return this.dial()
  }

  /** The connection to this broker, or null if it is not ready for a request. */
  connectionTo(brokerId: number): WireConnection | null {
    const address = this.view.addressOf(brokerId)
    return address === null ? null : this.connections.to(address)
  }

  begin(role: Role): void {
    this.role = role
    this.life.atEnd(() => role.died?.())
    this.after(0, () => this.refreshRegularly())
  }

  after(delayUs: number, run: () => void): void {
    this.schedule.post(delayUs, this.life, run)
  }

  private wake(): void {
    if (this.life.over) return
    this.view.refresh()
    this.role?.wake()
  }

  private refreshRegularly(): void {
    this.view.refresh()
    this.after(REFRESH_US, () => this.refreshRegularly())
  }
}

/** How often a client checks whether its metadata must be refreshed. */
const REFRESH_US = 250_000
/** The offset between the numbers of the normal and the separate connections of a client. */
const OTHER_CONNECTIONS = 50_000
/** No set of separate connections has more. */
const CONNECTIONS_OF_A_SET = 10_000
