import { getOrInsert, type World } from '@millrace/base'

/** How long all clients of a node together may use one event loop turn. */
export const TURN_US = 4_000
/** How long a connection may start requests while others are waiting. */
const QUANTUM_US = 500
/** The least that a request or task is charged. It covers the write of the response, which comes later in the turn. */
const MIN_CHARGE_US = 40

interface ScheduledConnection {
  /** The connections of one client have the same key. */
  readonly clientKey: string
  /** Whether the client has disconnected, and its remaining requests are still processed. */
  readonly isDraining: boolean
}

interface Task {
  readonly connection: ScheduledConnection
  readonly run: () => void
}

/**
 * Keeps a node's event loop turns short, however many connections have work. Replication, timers and new connections
 * each advance only one step per turn.
 *
 * Requests start as they arrive until they have used {@link TURN_US}. Further work waits here. The clients are served
 * round-robin, and so are the connections of each, so that a client gains nothing by opening more of them.
 */
export class RequestScheduler {
  private readonly world: Pick<World, 'clock' | 'timers'>
  /** The waiting tasks of each client. Both levels are served in their iteration order. */
  private readonly queues = new Map<string, Task[]>()
  /** The connection whose task is running. */
  private running: ScheduledConnection | null = null
  /** This is renewed only when it has run out, so that a quiet node needs no callback in each turn. */
  private remainingUs = TURN_US
  /** The client that was served when the time ran out. */
  private lastClient = ''
  private isScheduled = false
  private hasAccepted = false

  constructor(world: Pick<World, 'clock' | 'timers'>) {
    this.world = world
  }

  /** Whether a request may start now. */
  get hasTime(): boolean {
    return this.remainingUs > 0
  }

  /** Records the time that the start of a request has taken. */
  charge(connection: ScheduledConnection, us: number): void {
    this.remainingUs -= Math.max(us, MIN_CHARGE_US)
    if (this.hasTime) return
    this.lastClient = connection.clientKey
    this.schedule()
  }

  /** Runs a task when it is the client's turn. The task must not throw. */
  enqueue(connection: ScheduledConnection, run: () => void): void {
    const tasks = getOrInsert(this.queues, connection.clientKey, (): Task[] => [])
    // A closed connection keeps its place, or its requests could overwrite what the client sends after reconnecting.
    if (connection === this.running && connection.isDraining) tasks.unshift({ connection, run })
    else tasks.push({ connection, run })
    this.schedule()
  }

  /** Shortens the next turn, because Node accepts one connection per turn, and more may be waiting in the kernel. */
  connectionAccepted(): void {
    this.hasAccepted = this.isScheduled
  }

  private schedule(): void {
    if (this.isScheduled) return
    this.isScheduled = true
    this.world.timers.after(0, this.runTurn)
  }

  private readonly runTurn = (): void => {
    const { clock } = this.world
    let endUs = clock.monotonicUs() + (this.hasAccepted ? QUANTUM_US : TURN_US)
    // Those who have arrived during a slow request must not wait for a second one of the same client.
    this.moveToBack(this.lastClient)
    for (const [client, tasks] of this.queues) {
      this.runFirst(client, tasks)
      endUs -= MIN_CHARGE_US
      if (clock.monotonicUs() >= endUs) break
    }
    this.hasAccepted = this.isScheduled = false
    // New requests must not overtake those that are still waiting.
    this.remainingUs = this.queues.size === 0 ? TURN_US : 0
    if (!this.hasTime) this.schedule()
  }

  private runFirst(client: string, tasks: Task[]): void {
    const { connection, run } = tasks.shift() as Task
    this.moveToBack(client)
    this.lastClient = client
    this.remainingUs = QUANTUM_US
    this.running = connection
    run()
    this.running = null
  }

  private moveToBack(client: string): void {
    const tasks = this.queues.get(client)
    this.queues.delete(client)
    if (tasks !== undefined && tasks.length > 0) this.queues.set(client, tasks)
  }
}
