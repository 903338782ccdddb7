import { type Address, Draw, type Random } from '@millrace/base'
import type { Operation } from '@millrace/history-checker'
import type { Incarnation, Schedule, Network } from '@millrace/sim-world'
import { ClusterView } from './cluster-view.ts'
import { Connections } from './connections.ts'
import type { PlannedTopic, WorkloadOptions, WorkloadRates } from './shape.ts'
import type { WireConnection } from './wire.ts'

/** The simulated environment in which clients run. */
export interface SimEnv {
  readonly schedule: Schedule
  readonly network: Pick<Network, 'streams' | 'breakStreams'>
  readonly random: Random
}

/** The state shared by the clients of a workload. */
export interface WorkloadContext {
  readonly env: SimEnv
  readonly bootstrap: readonly Address[]
  readonly epochMs: number
  readonly rates: WorkloadRates
  readonly topics: PlannedTopic[]
  /** Topics that are deleted and created again; null in runs without them. */
  readonly recurring: { readonly names: readonly string[] } | null
  /** Whether clients must stop starting new operations. */
  readonly quiet: boolean
  /** When the faults end. From then on, clients are expected to make progress. */
  readonly calmFromUs?: number
  /** Adds an operation to the history. */
  begun(operation: Operation): void
  /**
   * Called when an operation has completed and its outcome is set. Adds the operation to the history, unless it was
   * already added when it started.
   */
  ended(operation: Operation): void
  /** Called when a broker reports missing records. Undefined if the run cannot verify such reports. */
  readonly denied?: WorkloadOptions['denied']
}

/** The behavior of a simulated client, such as producer, consumer or admin. */
export interface Role {
  /** Called when a connection is ready, when the metadata has changed, and after a pause. */
  wake(): void
  /** Called when the client has exited. Its pending operations never complete. */
  died?(): void
}

export interface ClientOptions {
  readonly host: string
  /** The client's name, which is unique in the run and prefixes every value that the client sends. */
  readonly name: string
  readonly random: Random
  /** The ID of the client's first connection. */
  readonly firstConnection: number
}

/** One process of a client: its connections, its metadata and its role. */
export class SimClient {
  readonly name: string
  /** The client ID of the next requests. */
  clientId: string
  readonly incarnation: Incarnation
  readonly schedule: Schedule
  readonly draw: Draw
  readonly context: WorkloadContext
  readonly connections: Connections
  readonly view: ClusterView
  private role: Role | null = null
  private readonly dial: () => Connections

  constructor(context: WorkloadContext, options: ClientOptions) {
    const { schedule, network } = context.env
    this.context = context
    this.name = this.clientId = options.name
    const clientId = (): string => this.clientId
    this.schedule = schedule
    this.draw = new Draw(options.random)
    this.incarnation = schedule.newIncarnation(options.name)
    const deps = {
      schedule,
      streams: network.streams(options.host, this.incarnation),
      incarnation: this.incarnation,
      draw: new Draw(options.random.fork('wire')),
      get clientId() {
        return clientId()
      },
      requestTimeoutUs: context.rates.requestTimeoutUs,
    }
    const wake = (): void => this.wake()
    this.connections = new Connections(deps, options.firstConnection, { wake, lost: () => this.view.invalidate() })
    let next = options.firstConnection + OTHER_CONNECTIONS
    this.dial = () => {
      const first = next
      next += CONNECTIONS_OF_A_SET
      return new Connections(deps, first, { wake, lost: wake })
    }
    this.view = new ClusterView(deps, this.connections, context.bootstrap, wake)
  }

  get nowUs(): number {
    return this.schedule.nowUs
  }

  get nowMs(): number {
    return this.context.epochMs + Math.floor(this.schedule.nowUs / 1000)
  }

  /**
   * Creates separate connections for requests with long waits, which would block other requests on the same connection.
   */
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
    this.incarnation.atEnd(() => role.died?.())
    this.after(0, () => this.refreshRegularly())
  }

  after(delayUs: number, run: () => void): void {
    this.schedule.post(delayUs, this.incarnation, run)
  }

  private wake(): void {
    if (this.incarnation.over) return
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
/**
 * The offset added to the connection IDs of `newConnections`, to keep them distinct from the IDs of the client's
 * regular connections.
 */
const OTHER_CONNECTIONS = 50_000
/** The number of connection IDs reserved for each set of connections from `newConnections`. */
const CONNECTIONS_OF_A_SET = 10_000
